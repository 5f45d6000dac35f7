import type { MemberAdapters } from '../adapters/member-adapters.ts';
import { readLine } from './consul-client.ts';
import { CONSUL_SCOPES } from './consul-data-client.ts';
import { ProtocolClient } from './protocol-client.ts';

/** In a cluster at rest, an older change must have reached the client. */
const DELIVERY_US = 2_000_000;

interface OpenQuery {
  readonly adapters: MemberAdapters;
  readonly sentUs: number;
  abandon(): void;
}

/** Follows a key or a prefix with blocking queries, also after the workload has stopped. */
export class ConsulWatcher extends ProtocolClient {
  readonly #scope = this.context.stream.pick(CONSUL_SCOPES);
  #index = 0;
  #open: OpenQuery | undefined;
  #isOver = false;

  /** Sends a new query if the member is gone, and sometimes even if it is not. */
  protected act(): void {
    if (this.#open?.adapters.isOpen !== true || this.context.stream.chance(0.1)) this.#ask();
    this.done(300);
  }

  override settled(): void {
    const { oracle, world } = this.context;
    const sinceUs = world.nowUs - DELIVERY_US;
    if (this.#open?.adapters.isOpen === true && this.#open.sentUs < sinceUs) {
      oracle.consul!.keys.waits(this.#scope, this.#index, sinceUs);
      this.count('consul query at rest');
    }
    this.#open?.abandon();
    this.#isOver = true;
  }

  #ask(): void {
    const { members, oracle, stream, world } = this.context;
    this.#open?.abandon();
    this.#open = undefined;
    const adapters = members.pick(stream, false);
    if (adapters === undefined || this.#isOver) return;
    const mode = stream.pick(['', '', 'stale']);
    const check = oracle.consul!.keys.read(this.#scope, mode === 'stale');
    const line = readLine(this.#scope, `index=${this.#index}&${mode}`);
    const request = adapters.askConsul(line, '', (answer) => {
      if (answer.status !== 500) {
        check(answer);
        this.#index = Math.max(this.#index, answer.index);
        this.count('consul query answered');
      }
      this.later(stream.exponential(answer.status === 500 ? 200 : 5), () => this.#ask());
    });
    this.#open = { adapters, sentUs: world.nowUs, abandon: () => request.abandon() };
  }
}

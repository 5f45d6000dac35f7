import type { ConsulApi, ConsulCall, ConsulReply } from '@lockstep/adapter-consul';
import type { Clients, Flow } from '@lockstep/replica';
import type { Stream } from '../seed.ts';
import type { Life, World } from '../world.ts';
import { Pipe } from './pipe.ts';

export interface ConsulAnswer {
  readonly status: number;
  readonly text: string;
  /** X-Consul-Index and X-Lockstep-Token, or 0 if absent. */
  readonly index: number;
  readonly token: number;
}

export interface ConsulContext {
  readonly world: World;
  readonly stream: Stream;
  readonly life: Life;
  readonly meanUs: number;
  readonly api: ConsulApi;
  readonly clients: Clients;
}

const CONNECTION = { protocol: 'consul', host: '127.0.0.1', describe: () => ({}), close() {} };

/** One request to a member's Consul API, without HTTP, on a connection of its own. */
export class ConsulRequest implements ConsulCall {
  readonly method: string;
  readonly path: string;
  readonly query: ReadonlyMap<string, string>;
  readonly body: Uint8Array;
  isAbandoned = false;
  onAbandoned: (() => void) | undefined;
  flow: Flow | undefined;
  arrival: ConsulCall['arrival'];
  /** If this is set before the request reaches its member, it never does. */
  isLost = false;
  onArrival: (() => void) | undefined;
  readonly #world: World;
  readonly #toServer: Pipe;
  readonly #toClient: Pipe;
  readonly #answered: (answer: ConsulAnswer) => void;
  #isAnswered = false;

  /** `line` is like `GET kv/a?stale`. */
  constructor(
    { world, stream, life, meanUs, api, clients }: ConsulContext,
    line: string,
    body: string,
    answered: (answer: ConsulAnswer) => void,
  ) {
    const [method = '', path = '', query = ''] = line.split(/[ ?]/);
    this.method = method;
    this.path = `/v1/${path}`;
    this.query = new Map(new URLSearchParams(query));
    this.body = Buffer.from(body);
    this.#world = world;
    this.#answered = answered;
    this.#toServer = new Pipe(world, stream, life, meanUs);
    this.#toClient = new Pipe(world, stream, undefined, meanUs);
    this.#toServer.send(() => {
      if (this.isLost) return;
      this.onArrival?.();
      this.flow = clients.connect(CONNECTION).newFlow();
      this.arrival = this.flow.client.input.before(0);
      api.handle(this);
    });
  }

  reply({ status, headers, body }: ConsulReply): void {
    if (this.#isAnswered) this.#world.fail('AnsweredOnce', `${this.path} is answered twice`);
    this.#isAnswered = true;
    this.flow?.client.end();
    const numberOf = (name: string): number =>
      headers.includes(name) ? Number(headers[headers.indexOf(name) + 1]) : 0;
    const text = body instanceof Uint8Array ? Buffer.from(body).toString() : [...body].join('');
    const [index, token] = [numberOf('X-Consul-Index'), numberOf('X-Lockstep-Token')];
    this.#toClient.send(() => this.isAbandoned || this.#answered({ status, text, index, token }));
  }

  /** The member sees the closed connection at once. No member could guard against a later close. */
  abandon(): void {
    this.isAbandoned = true;
    this.close();
  }

  /** The member sees the close after the request. */
  close(): void {
    this.#toServer.send(() => {
      this.isAbandoned = true;
      if (!this.#isAnswered) this.onAbandoned?.();
      this.flow?.linger(() => this.flow?.client.end());
    });
  }
}

// Shared work. Each instance holds a lock of its own, follows the group's plan, and replaces a plan
// that does not name exactly the live instances.
import { randomBytes } from 'node:crypto';
import { inspect } from 'node:util';
import type { Config, GroupOptions, PartitionWork } from '../api.ts';
import { checkText } from '../arguments.ts';
import { onAbort, settled } from '../async/wait.ts';
import { ConflictError, RefusedError } from '../errors.ts';
import type { KeyHold } from '../recipes/hold.ts';
import {
  balanced,
  countOf,
  INSTANCES,
  idsOf,
  isCurrent,
  type Member,
  PLAN,
  type View,
  viewOf,
} from './group-plan.ts';
import { type Host, isWhole, PAUSE_MS, persist } from './host.ts';
import { Partitions, partitionsPrefix } from './partitions.ts';

export const GROUP_OPTIONS = ['partitions', 'value'];
/** A plan for this many has under 400 KB. */
const PARTITIONS_MAX = 65_536;
/** Each instance leaves a new plan to those before it for this long, so mostly one writes it. */
const TURN_MS = 200;

export const groupPrefix = (name: string): string => `${name}.group/`;

export function memberOf({ partitions, value = '' }: GroupOptions, owner: string): Member {
  if (!isWhole(partitions) || partitions < 1 || partitions > PARTITIONS_MAX) {
    const range = `from 1 to ${PARTITIONS_MAX}`;
    throw new RangeError(`partitions must be a whole number ${range}, not ${inspect(partitions)}`);
  }
  return { partitions, owner, value: checkText('value', value) };
}

/** With the revision of the plan's key, or 0. */
export async function readView(
  client: Host['keys'],
  name: string,
  signal: AbortSignal | undefined,
): Promise<View & { revision: number }> {
  const prefix = groupPrefix(name);
  const entries = await client.list(prefix, { signal });
  const keys = new Map(entries.map(({ key, value }) => [key.slice(prefix.length), value]));
  const revision = entries.find(({ key }) => key === prefix + PLAN)?.revision ?? 0;
  return { ...viewOf(name, keys), revision };
}

export class GroupInstance {
  readonly #host: Host;
  readonly #name: string;
  readonly #member: Member;
  readonly #partitions: Partitions;
  readonly #failure = new AbortController();
  readonly #stop: AbortSignal;

  constructor(host: Host, name: string, member: Member, work: PartitionWork) {
    this.#host = host;
    this.#name = name;
    this.#member = member;
    this.#partitions = new Partitions(host, name, work, (error) => this.#failure.abort(error));
    this.#stop = AbortSignal.any([host.stop, this.#failure.signal]);
  }

  /** Ends only with an error, which after `stop` is its reason, and only after all work has. */
  async run(): Promise<never> {
    try {
      for (;;) await this.#term();
    } finally {
      await this.#partitions.ended();
    }
  }

  /** Each term has a new id, so a plan from before a loss gives it nothing. */
  async #term(): Promise<void> {
    const [host, signal] = [this.#host, this.#stop];
    const id = randomBytes(8).toString('hex');
    const prefix = groupPrefix(this.#name);
    const options = { ...host.terms, owner: JSON.stringify(this.#member), signal };
    const hold = await persist(host, signal, () => host.hold(prefix + INSTANCES + id, options));
    const stopListening = onAbort(signal, () => hold.on('step-down', 'step-down'));
    const { stopping } = hold;
    let keys: Config<Map<string, Buffer>> | undefined;
    try {
      keys = await persist(host, stopping, () =>
        host.keys.config(prefix, (all) => all, { signal: stopping }),
      );
      onAbort(stopping, keys.close);
      await this.#follow(keys, id, hold);
    } catch (error) {
      if (!stopping.aborted) throw error;
    } finally {
      stopListening();
      keys?.close();
      this.#partitions.keep([], hold);
      await hold.release();
    }
  }

  async #follow(keys: Config<Map<string, Buffer>>, id: string, hold: KeyHold): Promise<void> {
    const { partitions } = this.#member;
    const changes = keys[Symbol.asyncIterator]();
    for (let change = await changes.next(); !change.done;) {
      const view = viewOf(this.#name, change.value);
      this.#checkCount(view);
      this.#partitions.keep(view.plan?.shares[id] ?? [], hold);
      const [ids, next] = [idsOf(view, partitions), changes.next()];
      let hasChanged = isCurrent(view.plan, partitions, ids);
      const changed = next.then(() => (hasChanged = true));
      for (let ms = ids.indexOf(id) * TURN_MS; !hasChanged; ms = PAUSE_MS) {
        await settled(changed, ms);
        if (!hasChanged)
          await persist(this.#host, hold.stopping, () => this.#replan(hold.stopping));
      }
      change = await next;
    }
  }

  #checkCount(view: View): void {
    const { partitions } = this.#member;
    const count = countOf(view) ?? partitions;
    if (count === partitions) return;
    throw new RefusedError(
      `Group ${JSON.stringify(this.#name)} has live instances with ${count} partitions, not ` +
        `${partitions}. Use the same number. To change it, first stop all of them.`,
    );
  }

  async #replan(signal: AbortSignal): Promise<void> {
    const [host, name, { partitions }] = [this.#host, this.#name, this.#member];
    const view = await readView(host.keys, name, signal);
    const { plan, revision } = view;
    const ids = idsOf(view, partitions);
    if (countOf(view) !== partitions || isCurrent(plan, partitions, ids)) return;
    if (plan !== undefined && plan.partitions !== partitions) {
      // Partition 6 of 64 has the data of 70 of 128, so all work on the old ones must have ended.
      if ((await host.keys.list(partitionsPrefix(name), { signal })).length > 0) return;
    }
    const text = JSON.stringify(balanced(plan, partitions, ids));
    await host.keys.put(groupPrefix(name) + PLAN, text, { ifRevision: revision }).catch((error) => {
      if (!(error instanceof ConflictError)) throw error;
    });
  }
}

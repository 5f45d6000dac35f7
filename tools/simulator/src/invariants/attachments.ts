import {
  attachSession,
  ZOOKEEPER_PROTOCOL,
  type ZookeeperEvent,
} from '@lockstep/adapter-zookeeper';
import {
  type CommandSession,
  decodeCommand,
  type LeaseHandle,
  type LogEntry,
} from '@lockstep/model';
import type { AppliedTransaction, CommandOutcome } from '@lockstep/state-machine';
import type { World } from '../world.ts';
import type { History } from './history.ts';

/**
 * SessionOrder: once a session is attached to a newer connection, no command from an older
 * connection applies, on whichever member it was pending.
 */
export class Attachments {
  readonly #world: World;
  readonly #newest = new Map<LeaseHandle, number>();
  /** The connection of each command in the current entry. */
  readonly #connections = new Map<string, CommandSession>();

  constructor(world: World, history: History) {
    this.#world = world;
    history.listeners.push({
      entry: (_index, _term, entry) => this.#entry(entry),
      transaction: (transaction) => this.#transaction(transaction),
      result: (key, outcome) => this.#result(key, outcome),
    });
  }

  #entry({ runs }: LogEntry): void {
    this.#connections.clear();
    for (const { origin, incarnation, first, commands } of runs) {
      for (const [at, command] of commands.entries()) {
        if (first === 0 || command.length === 0) continue;
        const { session, procedure } = decodeCommand(command);
        if (session === undefined) continue;
        // An attach command names the previous connection and creates the next.
        const epoch = session.epoch + (procedure === attachSession.id ? 1 : 0);
        const key = `${origin}/${incarnation}/${first + at}`;
        this.#connections.set(key, { lease: session.lease, epoch });
      }
    }
  }

  #transaction({ events }: AppliedTransaction): void {
    for (const event of events) {
      if (event.kind !== 'adapter' || event.protocol !== ZOOKEEPER_PROTOCOL) continue;
      const payload = event.payload as ZookeeperEvent;
      if (payload.kind === 'attached') this.#newest.set(payload.lease, payload.epoch);
    }
  }

  #result(key: string, outcome: CommandOutcome): void {
    const connection = this.#connections.get(key);
    if (connection === undefined || outcome.kind !== 'done') return;
    const { lease, epoch } = connection;
    const newest = this.#newest.get(lease) ?? epoch;
    if (epoch >= newest) return;
    const what = `command ${key} of connection ${epoch} of session ${lease} applies`;
    this.#world.fail('SessionOrder', `${what}, connection ${newest} has taken its place`);
  }
}

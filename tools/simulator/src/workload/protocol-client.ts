import type { MemberReplica } from '@lockstep/replica';
import { MemberAdapters } from '../adapters/member-adapters.ts';
import type { Defects } from '../defects.ts';
import type { Witness } from '../invariants/real-time.ts';
import type { SimNode } from '../node.ts';
import type { Oracle } from '../oracle.ts';
import type { Stream } from '../seed.ts';
import type { Settings } from '../settings.ts';
import type { World } from '../world.ts';

/** The adapters of all open members. */
export class OpenMembers {
  readonly #world: World;
  readonly #settings: Settings;
  readonly #oracle: Oracle;
  readonly #defects: Defects;
  readonly #adapters = new Map<SimNode, MemberAdapters>();

  constructor(world: World, settings: Settings, oracle: Oracle, defects: Defects) {
    this.#defects = defects;
    this.#world = world;
    this.#settings = settings;
    this.#oracle = oracle;
  }

  opened(node: SimNode, replica: MemberReplica): void {
    const watched = this.#oracle.commands.watched(node, replica);
    const given = this.#defects.adapter?.(watched, node.id) ?? watched;
    const adapters = new MemberAdapters(this.#world, this.#settings, node, given);
    this.#adapters.set(node, adapters);
    node.onEnd(() => {
      if (this.#adapters.get(node) === adapters) this.#adapters.delete(node);
    });
  }

  /** The adapters of a random open member. With `first`, only those of member 1. */
  pick(stream: Stream, first: boolean): MemberAdapters | undefined {
    const open = [...this.#adapters.values()].filter((adapters) => adapters.isOpen);
    if (first) return open.find(({ node }) => node.id === 1);
    return open[stream.below(Math.max(1, open.length))];
  }

  /** Breaks all client connections of one random member. */
  reset(stream: Stream): void {
    this.pick(stream, false)?.reset();
  }
}

export interface ProtocolContext {
  readonly world: World;
  readonly oracle: Oracle;
  readonly settings: Settings;
  readonly members: OpenMembers;
  readonly stream: Stream;
  /** Unique among the clients of a run. */
  readonly name: string;
}

/**
 * A client of the adapters. It alternates between a pause and an action of any number of requests.
 * It is not tied to a member, and may reconnect to any.
 */
export abstract class ProtocolClient {
  protected readonly context: ProtocolContext;
  protected stopped = false;
  #busy = false;
  #count = 0;

  constructor(context: ProtocolContext) {
    this.context = context;
  }

  get busy(): boolean {
    return this.#busy;
  }

  start(): void {
    this.#think(this.context.settings.thinkMs);
  }

  /** Starts no new action. The current one finishes. */
  stop(): void {
    this.stopped = true;
  }

  /** Called when the cluster is at rest, to check that the client has missed nothing. */
  settled(): void {}

  /** Stops keeping leases and sessions alive. */
  release(): void {}

  /** Calls `done` exactly once, at once or later. */
  protected abstract act(): void;

  protected done(thinkMs = this.context.settings.thinkMs): void {
    this.#busy = false;
    this.#think(thinkMs);
  }

  /** A value that no other request writes. */
  protected unique(): string {
    return `${this.context.name}.${++this.#count}`;
  }

  protected later(ms: number, run: () => void): void {
    this.context.world.after(ms * 1000, undefined, 'client', run);
  }

  protected count(name: string): void {
    this.context.oracle.count(name);
  }

  #think(thinkMs: number): void {
    if (this.stopped) return;
    this.later(this.context.stream.exponential(thinkMs), () => {
      if (this.stopped || this.#busy) return;
      this.#busy = true;
      this.act();
    });
  }
}

/** A client with one connection at a time, to any member. */
export abstract class ConnectedClient<C> extends ProtocolClient {
  protected witness: Witness;
  protected connection: C | undefined;

  constructor(context: ProtocolContext) {
    super(context);
    this.witness = { name: context.name, seen: -1 };
  }

  protected act(): void {
    const connection = this.connected();
    if (connection === undefined) this.done(200);
    else this.use(connection);
  }

  /** One round on an open connection; calls `done` once. */
  protected abstract use(connection: C): void;
  /** The current connection, or a new one. Undefined if no member is open. */
  protected abstract connected(): C | undefined;
  /** Called when the member or the network has ended the connection. */
  protected disconnected(): void {}
}

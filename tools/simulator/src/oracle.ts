import type { MemberReplica } from '@lockstep/replica';
import type { CheckpointSink, StateMachine } from '@lockstep/state-machine';
import type { OpenLog } from '@lockstep/storage';
import { CLOCK_RATE_MAX } from './clock.ts';
import { Attachments } from './invariants/attachments.ts';
import { BridgedLock } from './invariants/bridged-locks.ts';
import { BRIDGED_LOCKS } from './invariants/bridged-places.ts';
import { Commands } from './invariants/commands.ts';
import { Configurations } from './invariants/configurations.ts';
import { ConsulKeys } from './invariants/consul-keys.ts';
import { ConsulLocks } from './invariants/consul-locks.ts';
import { Contacts } from './invariants/contacts.ts';
import { Cores } from './invariants/cores.ts';
import { Deferrals } from './invariants/deferrals.ts';
import { HeldLevel } from './invariants/held-level.ts';
import { History } from './invariants/history.ts';
import { Incarnations } from './invariants/incarnations.ts';
import { Logs } from './invariants/logs.ts';
import { MachineWatch } from './invariants/machines.ts';
import { Notices } from './invariants/notices.ts';
import { watchObservers } from './invariants/observers.ts';
import { Promises } from './invariants/promises.ts';
import { Streams } from './invariants/streams.ts';
import { Tenants } from './invariants/tenants.ts';
import { Tokens } from './invariants/tokens.ts';
import { Versions } from './invariants/versions.ts';
import type { Wires } from './network.ts';
import type { SimNode } from './node.ts';
import type { Observer } from './observer.ts';
import { observersOf, type Settings } from './settings.ts';
import type { Life, World } from './world.ts';

/** All invariants of one run, fed by the nodes as they go. */
export class Oracle implements Observer {
  readonly history: History;
  readonly configurations: Configurations;
  readonly logs: Logs;
  readonly commands: Commands;
  readonly tokens: Tokens;
  readonly streams: Streams;
  readonly versions: Versions;
  readonly promises: Promises;
  /** Empty in a run without bridged clients. */
  readonly bridgedLocks: readonly BridgedLock[];
  /** Undefined in a run without Consul clients. */
  readonly consul: { readonly keys: ConsulKeys; readonly locks: ConsulLocks } | undefined;
  /** Undefined in a run without an upgrade. */
  readonly heldLevel: HeldLevel | undefined;
  readonly #tenants: Tenants | undefined;
  /** How often each coverage probe was reached. */
  readonly probes = new Map<string, number>();
  readonly counts = new Map<string, number>();
  /** Called when a node's member has opened. */
  readonly openings: ((node: SimNode, replica: MemberReplica) => void)[] = [];
  readonly cores: Cores;
  readonly contacts: Contacts;
  readonly deferrals: Deferrals;
  readonly notices: Notices;
  readonly #incarnations: Incarnations;
  readonly #world: World;
  readonly #settings: Settings;
  readonly #stream;

  constructor(world: World, settings: Settings) {
    this.#world = world;
    this.#settings = settings;
    this.#stream = world.stream('twins');
    this.history = new History(world);
    const initialMembers = Array.from({ length: settings.members }, (_, at) => at + 1);
    this.configurations = new Configurations(this.history, initialMembers, observersOf(settings));
    watchObservers(world, this.history, observersOf(settings));
    this.logs = new Logs(world, this.history, this.configurations, CLOCK_RATE_MAX);
    this.contacts = new Contacts(world, settings);
    this.cores = new Cores(world, this.logs, this.configurations, this.contacts);
    this.deferrals = new Deferrals(world, this.history, settings);
    this.notices = new Notices(world, this.logs);
    this.commands = new Commands(world, this.history, settings);
    this.tokens = new Tokens(world, this.history);
    this.streams = new Streams(world, this.history);
    this.#incarnations = new Incarnations(world, this.history);
    new Attachments(world, this.history);
    this.promises = new Promises(world, this.history);
    this.heldLevel = settings.hasUpgrade ? new HeldLevel(world, settings) : undefined;
    const bridged = settings.bridgedClients ? BRIDGED_LOCKS : [];
    this.bridgedLocks = bridged.map(
      (lock) => new BridgedLock(world, this.history, lock, settings.hasVariedBridges === true),
    );
    this.consul = settings.consulClients
      ? { keys: new ConsulKeys(world, this.history), locks: new ConsulLocks(world, this.history) }
      : undefined;
    this.#tenants = settings.hasTenants ? new Tenants(world) : undefined;
    this.versions = new Versions(world, this.promises.registers);
  }

  /** Checks every frame, and each of these members after each of its events. */
  watch(wires: Wires, nodes: readonly SimNode[]): void {
    wires.sending = (from, frame) => {
      this.logs.sends(from, frame);
      this.deferrals.sends(from, frame);
      this.notices.sends(from, frame);
    };
    wires.delivered = (to, from) => this.contacts.heard(to, from);
    this.#world.afterEvent = (owner) => {
      const node = owner && nodes.find(({ life }) => life === owner);
      if (node === undefined) return;
      this.cores.touched(node);
      this.notices.touched(node);
    };
  }

  log(node: SimNode, life: Life, given: OpenLog): OpenLog {
    const open = this.heldLevel?.log(node.id, life, given) ?? given;
    return this.logs.watch(node, life, (identity, bootstrap, handlers, done) =>
      open(identity, bootstrap, handlers, (error, log, state) => {
        if (error === undefined) this.count(`log opened ${state.health}`);
        node.log = log;
        done(error, log, state);
      }),
    );
  }

  machine(
    node: SimNode,
    life: Life,
    checkpoint: CheckpointSink,
    make: (checkpoint: CheckpointSink) => StateMachine,
  ): StateMachine {
    const options = {
      world: this.#world,
      settings: this.#settings,
      history: this.history,
      logs: this.logs,
      streams: this.streams,
      stream: this.#stream,
    };
    const watch = new MachineWatch(options, node, life);
    const sink = watch.sink(checkpoint);
    const machine = watch.attach(this.heldLevel?.machine(node.id, life, sink, make) ?? make(sink));
    this.#tenants?.attach(`member ${node.id}`, life, machine);
    return machine;
  }

  opened(node: SimNode, replica: MemberReplica): void {
    this.deferrals.opened(node, replica);
    this.streams.opened(node, replica);
    this.#incarnations.opened(replica);
    for (const opening of this.openings) opening(node, replica);
  }

  wiped(node: SimNode): void {
    this.logs.wiped(node);
  }

  outgrown(node: SimNode): void {
    this.heldLevel?.rises(node.id);
  }

  ended(node: SimNode): void {
    this.cores.ended(node);
    this.streams.ended(node);
    this.commands.ended(node);
  }

  /** Records a coverage probe. `node` is undefined if a client reached it. */
  probe(node: SimNode | undefined, name: string): void {
    this.probes.set(name, (this.probes.get(name) ?? 0) + 1);
    if (node === undefined) return;
    this.#world.trace(() => `n${node.id} probe: ${name}`);
    if (name === 'follower commits on a notice') this.notices.used(node);
    if (name === 'leader installs a snapshot') this.cores.leaderInstalls(node);
    if (name === 'incarnation expired') this.#incarnations.noticed(node.replica!);
    // CheckpointWhole: on an undamaged disk, checkpoint and log are consistent after any crash.
    if (name !== 'checkpoint set aside' || node.damaged || node.isWiped) return;
    this.#world.fail(
      'CheckpointWhole',
      `member ${node.id} sets its checkpoint aside, which nothing damaged`,
    );
  }

  count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }

  most(name: string, value: number): void {
    this.counts.set(name, Math.max(this.counts.get(name) ?? 0, value));
  }
}

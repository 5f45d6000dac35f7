import {
  BinaryFormatError,
  BinaryReader,
  BinaryWriter,
  EntryKind,
  encodeEntry,
  type MemberId,
  NO_MEMBER,
  type PeerAddress,
  probe,
  utf8Bytes,
  utf8Text,
} from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import { hasStarted } from '@lockstep/state-machine';
import { readConfiguration, writeConfiguration } from '../checkpoint/configuration-format.ts';
import type { Data } from '../host.ts';
import { CAUGHT_UP, CatchUp, type CatchUpHost } from './catch-up.ts';
import { isMember, isVoter, membersOf, nextConfiguration } from './next-configuration.ts';

/** Prefix of the replica's own gossip topics. No adapter's topic begins with it. */
const OWN_GOSSIP = ':';
/** Announces the leader's id and address. */
const INTRODUCTIONS = ':leader';
/** Notifies a member that it was removed. */
const FAREWELL = ':removed';
/** Announces that the sender is waiting for a snapshot. */
const STATELESS = ':stateless';

/** Election timeouts for which a removed member stays connected, to be notified. */
const FAREWELL_ELECTIONS = 10;

/** Transfers that a leaving leader attempts before it changes the configuration. */
const TRANSFERS_MAX = 3;

interface MembershipHost extends CatchUpHost, Data {
  readonly transfers: { begin(to: MemberId, deadlineMs: number, done: () => void): void };
}

/**
 * Membership follows the replicated member records: adding, promoting or removing a
 * member is a command like any other; the leader then moves raft's configuration towards the
 * records, step by step (`nextConfiguration`).
 */
export class MembershipKeeper {
  readonly catchUp: CatchUp;
  readonly #host: MembershipHost;
  /**
   * Each member's last known address. A voter is needed until its removal is applied, but its
   * record, which holds the address, is deleted earlier.
   */
  readonly #addresses = new Map<MemberId, PeerAddress>();
  #followedMs = 0;
  /** The leader as gossiped by another member. It may have joined while this member was down. */
  #introduced: PeerAddress | undefined;
  /** Members that left the configuration while connected, and until when to notify them. */
  readonly #leaving = new Map<MemberId, number>();
  #peers: ReadonlySet<MemberId> = new Set();
  #dismissed = false;
  #transferAttempts = 0;
  #isTransferring = false;
  #waits = '';

  constructor(host: MembershipHost) {
    this.#host = host;
    this.catchUp = new CatchUp(host);
  }

  /** Another member has applied this member's removal and reported it. */
  get isDismissed(): boolean {
    return this.#dismissed;
  }

  /** This member's tombstone is applied, and it has left the configuration. */
  get isRemoved(): boolean {
    const { configuration, settings, machine } = this.#host;
    if (isMember(configuration, settings.member)) return false;
    return machine.removedMembers().some(({ id }) => id === settings.member);
  }

  /** Once per tick: a record's address may change without a change of configuration. */
  follow(nowMs: number): void {
    if (nowMs - this.#followedMs < this.#host.settings.electionMs) return;
    this.#followedMs = nowMs;
    this.#introduce();
    if (this.#host.checkpointLost) this.#host.gossip(STATELESS, new Uint8Array());
    this.#sayFarewell(nowMs);
    this.updatePeers(this.#host.configuration);
  }

  /** Reports a missing state first, before the peer can conclude that this member has caught up. */
  linkUp(id: MemberId): void {
    const payload = new Uint8Array();
    if (this.#host.checkpointLost) {
      this.#host.outbox.add(id, { kind: 'gossip', topic: STATELESS, payload });
    }
  }

  /**
   * Followers gossip the leader's address. A member with old state may not know the leader, would
   * refuse its connection, and so would never learn of the change that added it.
   */
  #introduce(): void {
    const { engine, settings } = this.#host;
    const address = this.#addresses.get(engine.leader)?.address;
    if (engine.leader === settings.member || address === undefined) return;
    const writer = new BinaryWriter(64).varint(engine.leader).bytes(utf8Bytes(address));
    this.#host.gossip(INTRODUCTIONS, writer.take());
  }

  /** A removed member may never get the entry that removes it, since replication to it stops. */
  #sayFarewell(nowMs: number): void {
    for (const [id, untilMs] of this.#leaving) {
      if (nowMs >= untilMs || !this.#host.isLinked(id)) this.#leaving.delete(id);
      else {
        const payload = new BinaryWriter(8).varint(id).take();
        this.#host.outbox.add(id, { kind: 'gossip', topic: FAREWELL, payload });
      }
    }
  }

  /** Returns false if the gossip is for the adapters. */
  gossip(from: MemberId, topic: string, payload: Uint8Array): boolean {
    if (!topic.startsWith(OWN_GOSSIP)) return false;
    try {
      this.#reported(from, topic, new BinaryReader(payload));
    } catch (error) {
      if (!(error instanceof BinaryFormatError)) throw error;
      this.#host.options.log?.(`gossip ${topic} of member ${from} is malformed: ${error.message}`);
    }
    return true;
  }

  #reported(from: MemberId, topic: string, reader: BinaryReader): void {
    const { member } = this.#host.settings;
    if (topic === CAUGHT_UP) this.catchUp.reported(from, reader);
    else if (topic === STATELESS) this.catchUp.lacksState(from);
    else if (topic === FAREWELL) this.#dismissed ||= reader.varint() === member;
    else if (topic === INTRODUCTIONS) {
      const [id, address] = [reader.varint(), utf8Text(reader.bytes())];
      if (id !== member) this.#introduced = { id, address };
    }
  }

  /** Once per tick while leading; raft refuses while an earlier change is not applied. */
  tick(nowMs: number): void {
    this.catchUp.tick(nowMs);
    const { configuration, machine, settings } = this.#host;
    const records = machine.members();
    const started = new Set(records.filter(hasStarted).map(({ id }) => id));
    const next = nextConfiguration(
      configuration,
      records,
      (id) => started.has(id) && this.catchUp.has(id),
    );
    if (next === undefined || !this.#isSound(next, nowMs)) return;
    const leaves =
      !next.voters.includes(settings.member) && isVoter(configuration, settings.member);
    if (!leaves) this.#transferAttempts = 0;
    else if (this.#transfersFirst(next, nowMs)) return;
    this.#propose(next);
  }

  /**
   * True if a majority of the new voters is reachable. The current voters must not commit a
   * configuration that cannot commit anything itself.
   */
  #isSound(next: Configuration, nowMs: number): boolean {
    const { contact, settings, configuration, options } = this.#host;
    if (next.voters.every((id) => configuration.voters.includes(id))) {
      if (next.voters.length >= configuration.voters.length) return true;
    }
    const silent = next.voters.filter(
      (id) => id !== settings.member && !contact.heardWithin(id, settings.electionMs, nowMs),
    );
    const sound = silent.length * 2 < next.voters.length;
    const waits = sound ? '' : silent.join(', ');
    if (waits !== this.#waits && !sound) {
      probe('change of configuration waits for a majority');
      const [voters, missing] = [this.#names(next.voters), this.#names(silent)];
      options.log?.(
        `cannot change the voters to ${voters}: ${missing} cannot be reached`,
        'membership',
      );
    }
    this.#waits = waits;
    return sound;
  }

  /** A leaving leader first transfers leadership to a remaining voter. True while it does. */
  #transfersFirst(next: Configuration, nowMs: number): boolean {
    if (this.#isTransferring) return true;
    const { engine, transfers, options, settings } = this.#host;
    const candidates = engine
      .status()
      .peers.filter(({ id, recentlyActive }) => recentlyActive && next.voters.includes(id))
      .sort((a, b) => b.match - a.match);
    const [target] = candidates;
    // Raft also transfers leadership away from a non-voter, but later.
    if (target === undefined || this.#transferAttempts >= TRANSFERS_MAX) return false;
    probe('a leader to be removed hands over');
    const successor = this.#host.nameOf(target.id);
    options.log?.(`leaving the cluster: transferring leadership to ${successor}`, 'leader');
    this.#transferAttempts += 1;
    this.#isTransferring = true;
    transfers.begin(target.id, nowMs + settings.electionMs, () => {
      this.#isTransferring = false;
    });
    return true;
  }

  #propose(next: Configuration): void {
    const { engine, leaderTimes } = this.#host;
    const writer = new BinaryWriter(64);
    writeConfiguration(writer, next);
    const { clusterMs: time, wallMs: wall } = leaderTimes;
    const result = engine.proposeConfiguration(
      encodeEntry({
        kind: EntryKind.Configuration,
        time,
        wall,
        renewals: [],
        runs: [],
        configuration: writer.take(),
      }),
    );
    if (result !== 'ok') return;
    probe('configuration proposed');
    if (next.votersOutgoing.length > 0) probe('joint configuration proposed');
  }

  /** Applies a Configuration entry to the engine and the network, and returns the result. */
  configured(change: Uint8Array): Configuration {
    const { engine, compaction, machine, options } = this.#host;
    const configuration = engine.applyConfiguration({
      configuration: readConfiguration(new BinaryReader(change)),
    });
    compaction.configured(machine.appliedIndex, configuration);
    if (configuration.votersOutgoing.length > 0) probe('joint configuration in force');
    options.log?.(this.#describe(configuration), 'membership');
    this.updatePeers(configuration);
    return configuration;
  }

  #describe({ voters, votersOutgoing, learners }: Configuration): string {
    const joint = votersOutgoing.length === 0 ? '' : ` (joint with ${this.#names(votersOutgoing)})`;
    const learning = this.#names(learners) || 'none';
    return `Membership changed. Voters: ${this.#names(voters)}${joint}. Learners: ${learning}.`;
  }

  #names(members: readonly MemberId[]): string {
    return members.map((id) => this.#host.nameOf(id)).join(', ');
  }

  /** Connects to all members of the configuration, at the addresses in their records. */
  updatePeers(configuration: Configuration): void {
    const { options, machine, settings } = this.#host;
    const addresses = this.#addresses;
    for (const peer of options.peers) if (!addresses.has(peer.id)) addresses.set(peer.id, peer);
    for (const { id, peerAddress, peerAddressIsHint } of machine.members()) {
      if (peerAddressIsHint && options.peers.some((peer) => peer.id === id)) continue;
      if (peerAddress !== '') addresses.set(id, { id, address: peerAddress });
    }
    const members = membersOf(configuration);
    members.delete(settings.member);
    this.#keepLeaving(members);
    const introduced = this.#introduced;
    const { leader } = this.#host.engine;
    if (introduced !== undefined && (leader === NO_MEMBER || leader === introduced.id)) {
      members.add(introduced.id);
      if (!addresses.has(introduced.id)) addresses.set(introduced.id, introduced);
    }
    const peers = [...members].map((id) => addresses.get(id));
    options.network.setPeers(peers.filter((peer) => peer !== undefined));
  }

  /** Keeps leaving members connected until notified, unless another member has their address. */
  #keepLeaving(members: Set<MemberId>): void {
    const { nowMs, settings } = this.#host;
    const untilMs = nowMs + FAREWELL_ELECTIONS * settings.electionMs;
    for (const id of this.#peers) {
      if (!members.has(id) && this.#host.isLinked(id)) this.#leaving.set(id, untilMs);
    }
    this.#peers = new Set(members);
    const taken = new Set([...members].map((id) => this.#addresses.get(id)?.address));
    for (const id of this.#leaving.keys()) {
      if (members.has(id) || taken.has(this.#addresses.get(id)?.address)) this.#leaving.delete(id);
      else members.add(id);
    }
  }
}

import {
  BinaryFormatError,
  type LinkInfo,
  type MemberId,
  type NetworkHandler,
  probe,
  Queue,
} from '@lockstep/model';
import type { Message } from '@lockstep/raft';
import { decodeFrame, type PeerMessage, type SnapshotMessage } from '@lockstep/transport';
import { hastenFirstElection } from '../leader/first-election.ts';
import { LOG_REPAIR } from '../recovery/log-repair-message.ts';
import type { ApplyLag } from '../requests/apply-lag.ts';
import { DOUBTS, decodeDoubts } from '../requests/departures.ts';
import type { Parts } from './parts.ts';

/** When its connection to the leader closes, a follower campaigns after 50–200 ms. */
const LEADER_LOST_MS = 200;

interface Received {
  readonly link: LinkInfo;
  /** No frame means a disconnect, which is queued to stay after that connection's frames. */
  readonly frame: Uint8Array | undefined;
}

/** Queues frames from peers, and routes their messages to the parts in the next iteration. */
export class PeerInput implements NetworkHandler {
  readonly #parts: Parts;
  readonly #lag: ApplyLag;
  readonly #queue = new Queue<Received>();

  constructor(parts: Parts, lag: ApplyLag) {
    this.#parts = parts;
    this.#lag = lag;
  }

  linkUp(info: LinkInfo): void {
    const parts = this.#parts;
    if (info.member === parts.engine.leader && parts.forwarder.firstDeadlineMs < Infinity) {
      const before = parts.met.get(info.member) ?? info;
      if (before.incarnation < info.incarnation)
        probe('leader restarts while commands wait for it');
    }
    parts.links.set(info.member, info);
    parts.met.set(info.member, info);
    parts.contact.linkChanged(info.member);
    parts.renewals.resend();
    parts.snapshots.linkUp(info);
    parts.membership.linkUp(info.member);
    parts.positions.linkUp(info.member);
    parts.idleMembers.linkUp(info.member);
    hastenFirstElection(parts);
    parts.wake();
  }

  linkDown(info: LinkInfo): void {
    const parts = this.#parts;
    if (parts.stopped || parts.links.get(info.member)?.link !== info.link) return;
    parts.links.delete(info.member);
    parts.positions.linkDown(info.member);
    parts.contact.linkChanged(info.member);
    parts.engine.reportUnreachable?.(info.member);
    this.#queue.push({ link: info, frame: undefined });
    parts.wake();
  }

  frame(info: LinkInfo, frame: Uint8Array): void {
    this.#queue.push({ link: info, frame });
    this.#parts.wake();
  }

  advanced({ member }: LinkInfo, channel: 'control' | 'bulk', direction: 'in' | 'out'): void {
    const parts = this.#parts;
    const { engine, nowMs } = parts;
    if (channel === 'bulk') {
      parts.snapshots.advanced(member, direction);
      return;
    }
    parts.contact.heard(member, nowMs);
    if (direction === 'in') parts.repair.advanced(nowMs);
    else parts.forwarder.advanced(member, nowMs);
    // What a follower sends does not delay the leader's heartbeats.
    if (direction === 'in' || engine.role === 'leader') engine.reportAlive?.(member);
  }

  step(nowMs: number): void {
    let closed: LinkInfo | undefined;
    // What is queued meanwhile waits for the next iteration.
    for (let left = this.#queue.length; left > 0; left--) {
      const { link, frame } = this.#queue.shift()!;
      if (frame === undefined) {
        this.#ended(link);
        continue;
      }
      // Frames after a malformed one on the same connection cannot be trusted either.
      if (closed?.member === link.member && closed.link === link.link) continue;
      let messages: PeerMessage[];
      try {
        messages = decodeFrame(frame);
      } catch (error) {
        if (!(error instanceof BinaryFormatError)) throw error;
        probe('malformed frame');
        const reason = `frame from member ${link.member} is malformed: ${error.message}`;
        this.#parts.options.network.reset(link, reason);
        closed = link;
        continue;
      }
      this.#parts.contact.heard(link.member, nowMs);
      for (const message of messages) this.#one(link, message, nowMs);
    }
  }

  #ended({ member }: LinkInfo): void {
    const { engine, settings, clients } = this.#parts;
    clients?.disconnected(member);
    if (engine.leader !== member) return;
    probe('leader link lost');
    engine.leaderLinkLost?.(Math.ceil(LEADER_LOST_MS / settings.tickMs));
  }

  #one(link: LinkInfo, message: PeerMessage, nowMs: number): void {
    const { engine, contact, proposer, snapshots, repair, inquiry } = this.#parts;
    switch (message.kind) {
      case 'forward':
        this.#forward(link, message, nowMs);
        return;
      case 'forward-refused':
        this.#refused(link, message.incarnation, message.expected, nowMs);
        return;
      case 'renew':
        if (this.#parts.leads && message.group.origin === link.member) {
          proposer.enterTerm(engine.term);
          proposer.takeRenewals(message.group);
        }
        return;
      case 'clock':
        // A sample from an earlier connection may come from another process of that member.
        if (this.#parts.linkOf(link.member) === link.link) {
          contact.received(link.member, message, nowMs);
        }
        return;
      case 'times':
        if (engine.leader === link.member) {
          this.#parts.heardTimes = { clusterMs: message.clusterMs, wallMs: message.wallMs };
        }
        return;
      case 'state-hash':
        this.#parts.hashChecks.received(link.member, message);
        return;
      case 'gossip':
        if (message.topic === LOG_REPAIR) repair.received(link.member, message.payload);
        else if (message.topic === DOUBTS) this.#doubts(link, message.payload);
        else this.#gossip(link.member, message.topic, message.payload);
        return;
      default:
        if (inquiry.holds(link.member, message)) return;
        if (repair.holds(link.member, message)) return;
        if (message.kind === 'append' && snapshots.replacesLog()) return;
        if (isSnapshotMessage(message)) snapshots.received(link.member, message);
        else if (message.from === link.member) engine.step(message);
    }
  }

  #doubts(link: LinkInfo, payload: Uint8Array): void {
    try {
      this.#parts.proposer.queue.departed(link.member, decodeDoubts(payload));
    } catch (error) {
      if (!(error instanceof BinaryFormatError)) throw error;
      const reason = `report from member ${link.member} is malformed: ${error.message}`;
      this.#parts.options.network.reset(link, reason);
    }
  }

  /** The adapters get the topics that no part knows. */
  #gossip(from: MemberId, topic: string, payload: Uint8Array): void {
    const { idleMembers, rollCall, positions, membership, subscribers } = this.#parts;
    const isOwn =
      idleMembers.received(from, topic, payload) ||
      this.#lag.received(topic) ||
      this.#parts.clients?.received(from, topic, payload) ||
      rollCall.received(from, topic, payload) ||
      positions.gossip(from, topic, payload) ||
      membership.gossip(from, topic, payload);
    if (!isOwn) subscribers.gossip(from, topic, payload);
  }

  #forward(
    link: LinkInfo,
    { run, arrival }: Extract<PeerMessage, { kind: 'forward' }>,
    nowMs: number,
  ): void {
    const { engine, proposer, leads, machine, outbox, options } = this.#parts;
    // An unknown command would stop every member that applies it.
    if (leads && !run.commands.every((command) => machine.knows(command))) {
      const reason = `member ${link.member} forwarded a command that this version does not know`;
      options.network.reset(link, reason);
      return;
    }
    if (leads) proposer.enterTerm(engine.term);
    const sequence = machine.lastSequence(run.origin, run.incarnation);
    const applied = { index: machine.appliedIndex, sequence };
    const wanted = leads ? proposer.takeRun(link, run, applied, arrival, nowMs) : 0;
    if (leads && wanted === 0) return;
    const { incarnation } = run;
    outbox.add(link.member, { kind: 'forward-refused', incarnation, expected: wanted });
  }

  #refused(link: LinkInfo, incarnation: number, expected: number, nowMs: number): void {
    const { engine, forwarder } = this.#parts;
    if (incarnation !== forwarder.incarnation || link.member !== engine.leader) return;
    forwarder.refused(expected, nowMs);
  }
}

function isSnapshotMessage(message: SnapshotMessage | Message): message is SnapshotMessage {
  return message.kind.startsWith('snapshot-');
}

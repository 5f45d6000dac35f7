import {
  BinaryFormatError,
  type Incarnation,
  type LinkInfo,
  type MemberId,
  probe,
} from '@lockstep/model';
import type { Message, Raft } from '@lockstep/raft';
import {
  decodeFrame,
  type PeerMessage,
  type SnapshotMessage,
  type StateHash,
} from '@lockstep/transport';
import type { Contact } from '../membership/contact.ts';
import { LOG_REPAIR } from '../recovery/log-repair-message.ts';
import type { Forwarder } from '../requests/forwarder.ts';

import type { Applied, EntryTimes, Proposer } from '../requests/proposer.ts';
import type { Subscribers } from '../requests/subscribers.ts';

export interface PeerInputOptions {
  /** For `Raft.leaderLinkLost`. */
  readonly leaderLostTicks: number;
  readonly raft: Raft;
  readonly contact: Contact;
  readonly forwarder: Forwarder;
  readonly proposer: Proposer;
  readonly subscribers: Subscribers;
  readonly repair: {
    received(from: MemberId, payload: Uint8Array): void;
    /** True if Raft must not get this message, because the log is being repaired. */
    holds(from: MemberId, message: PeerMessage): boolean;
  };
  readonly inquiry: { holds(from: MemberId, message: PeerMessage): boolean };
  /** The sequence is that of the incarnation's last command applied here; 0 when unknown. */
  applied(member: MemberId, incarnation: Incarnation): Applied;
  /** This member leads and can take commands. */
  leads(): boolean;
  /** Number of the current connection to a member, or 0 if there is none. */
  linkOf(member: MemberId): number;
  send(to: MemberId, message: PeerMessage): void;
  /** Closes a connection that delivered an invalid frame. */
  reset(link: LinkInfo, reason: string): void;
  snapshot(from: MemberId, message: SnapshotMessage): void;
  /** True if appends are dropped, because a snapshot will cover their entries. */
  awaitsSnapshot(): boolean;
  stateHash(from: MemberId, sample: StateHash): void;
  /** Handles the replica's own gossip. Returns false if it is for the adapters. */
  gossip(from: MemberId, topic: string, payload: Uint8Array): boolean;
  /** False for a command that would stop every member that applies it. */
  knows(command: Uint8Array): boolean;
}

interface Received {
  readonly link: LinkInfo;
  readonly frame: Uint8Array | undefined;
}

/** Queues frames from peers, and steps them at the start of the next iteration. */
export class PeerInput {
  readonly #options: PeerInputOptions;
  #queue: Received[] = [];
  #times: EntryTimes = { clusterMs: 0, wallMs: 0 };

  constructor(options: PeerInputOptions) {
    this.#options = options;
  }

  /** The leader's times as last heard, for the reads it answers. */
  get leaderTimes(): EntryTimes {
    return this.#times;
  }

  /** No frame means a disconnect, which is queued to stay after that connection's frames. */
  push(link: LinkInfo, frame: Uint8Array | undefined): void {
    this.#queue.push({ link, frame });
  }

  step(nowMs: number): void {
    if (this.#queue.length === 0) return;
    const queue = this.#queue;
    this.#queue = [];
    let closed: LinkInfo | undefined;
    for (const { link, frame } of queue) {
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
        this.#options.reset(link, reason);
        closed = link;
        continue;
      }
      this.#options.contact.heard(link.member, nowMs);
      for (const message of messages) this.#one(link, message, nowMs);
    }
  }

  #ended({ member }: LinkInfo): void {
    const { raft, leaderLostTicks } = this.#options;
    if (raft.leader !== member) return;
    probe('leader link lost');
    raft.leaderLinkLost(leaderLostTicks);
  }

  #one(link: LinkInfo, message: PeerMessage, nowMs: number): void {
    const { raft, contact, proposer, subscribers, repair, inquiry } = this.#options;
    switch (message.kind) {
      case 'forward':
        this.#forward(link, message, nowMs);
        return;
      case 'forward-refused':
        this.#refused(link, message.incarnation, message.expected, nowMs);
        return;
      case 'renew':
        if (this.#options.leads() && message.group.origin === link.member) {
          proposer.enterTerm(raft.term);
          proposer.takeRenewals(message.group);
        }
        return;
      case 'clock':
        // A sample from an earlier connection may come from another process of that member.
        if (this.#options.linkOf(link.member) === link.link) {
          contact.received(link.member, message, nowMs);
        }
        return;
      case 'times':
        if (raft.leader === link.member) {
          this.#times = { clusterMs: message.clusterMs, wallMs: message.wallMs };
        }
        return;
      case 'state-hash':
        this.#options.stateHash(link.member, message);
        return;
      case 'gossip':
        if (message.door === LOG_REPAIR) repair.received(link.member, message.payload);
        else if (!this.#options.gossip(link.member, message.door, message.payload)) {
          subscribers.gossip(link.member, message.door, message.payload);
        }
        return;
      default:
        if (inquiry.holds(link.member, message)) return;
        if (repair.holds(link.member, message)) return;
        if (message.kind === 'append' && this.#options.awaitsSnapshot()) return;
        if (isSnapshotMessage(message)) this.#options.snapshot(link.member, message);
        else if (message.from === link.member) raft.step(message);
    }
  }

  #forward(
    link: LinkInfo,
    { run, arrival }: Extract<PeerMessage, { kind: 'forward' }>,
    nowMs: number,
  ): void {
    const { raft, proposer, send, reset } = this.#options;
    const leads = this.#options.leads();
    if (leads && !run.commands.every(this.#options.knows)) {
      const { member } = link;
      reset(link, `member ${member} forwarded a command that this version does not know`);
      return;
    }
    if (leads) proposer.enterTerm(raft.term);
    const applied = this.#options.applied(run.origin, run.incarnation);
    const wanted = leads ? proposer.takeRun(link, run, applied, arrival, nowMs) : 0;
    if (leads && wanted === 0) return;
    const { incarnation } = run;
    send(link.member, { kind: 'forward-refused', incarnation, expected: wanted });
  }

  #refused(link: LinkInfo, incarnation: number, expected: number, nowMs: number): void {
    const { raft, forwarder } = this.#options;
    if (incarnation !== forwarder.incarnation || link.member !== raft.leader) return;
    forwarder.refused(expected, nowMs);
  }
}

function isSnapshotMessage(message: SnapshotMessage | Message): message is SnapshotMessage {
  return message.kind.startsWith('snapshot-');
}

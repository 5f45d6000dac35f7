import { BinaryReader, type MemberId, type Network } from '@lockstep/model';
import { type MemberReplica, POSITION, type Position, readPosition } from '@lockstep/replica';
import type { CheckpointSink, StateMachine } from '@lockstep/state-machine';
import type { OpenLog } from '@lockstep/storage';
import { decodeFrame } from '@lockstep/transport';
import type { SimNetwork, Wires } from '../network.ts';
import type { SimNode } from '../node.ts';
import type { Observer } from '../observer.ts';
import type { Life, World } from '../world.ts';

/** Time for a member to handle a frame, which it does in its next iteration. */
const STOP_US = 100_000;

/**
 * OlderCopyStops: a member on an older copy of its directory stops at the first frame from a peer
 * that has seen newer state of it. It gives that peer no vote or acknowledgement. No protocol can
 * protect the other peers, so the copy's frames are never delivered. All other invariants then hold
 * as if the member were down.
 */
export class CopyWatch implements Observer {
  readonly #world: World;
  readonly #wires: Wires;
  readonly #nodes: readonly SimNode[];
  readonly #member: MemberId;
  /** Newest position of the member that reached each process since the copy was made. */
  readonly #positions = new Map<Life, Position>();
  /** Processes that have seen state which the copy lacks, with a description of that state. */
  readonly #witnesses = new Map<Life, string>();
  #copy: SimNode | undefined;
  #isLogDamaged = false;
  #strayFrames = 0;

  constructor(world: World, wires: Wires, nodes: readonly SimNode[], node: SimNode) {
    this.#world = world;
    this.#wires = wires;
    this.#nodes = nodes;
    this.#member = node.id;
    wires.taps.add(this.#tap);
  }

  close(): void {
    this.#wires.taps.delete(this.#tap);
  }

  mute(network: Network): Network {
    network.send = (to, frame) => {
      for (const message of decodeFrame(frame)) {
        const isAnswer = message.kind === 'append-response' || message.kind === 'vote-response';
        if (isAnswer && !message.reject) this.#fail(this.#evidenceOf(to), `answers member ${to}`);
      }
      return true;
    };
    return network;
  }

  log(_node: SimNode, _life: Life, open: OpenLog): OpenLog {
    return (identity, bootstrap, handlers, done) =>
      open(identity, bootstrap, handlers, (error, log, state) => {
        this.#isLogDamaged = error === undefined && state.health === 'damaged';
        done(error, log, state);
      });
  }

  machine(
    _node: SimNode,
    _life: Life,
    checkpoint: CheckpointSink,
    make: (checkpoint: CheckpointSink) => StateMachine,
  ): StateMachine {
    return make(checkpoint);
  }

  opened(copy: SimNode, { incarnation, raft }: MemberReplica): void {
    this.#copy = copy;
    this.#strayFrames = this.#wires.strayFrames;
    if (this.#isLogDamaged) return;
    for (const { life, replica, isUp } of this.#nodes) {
      if (!isUp) continue;
      const record = replica?.state.members().find(({ id }) => id === this.#member);
      const position = this.#positions.get(life);
      const seen = Math.max(record?.incarnation ?? 0, position?.incarnation ?? 0);
      if (seen >= incarnation) this.#witnesses.set(life, `incarnation ${seen}`);
      if (position === undefined) continue;
      const { term, applied } = position;
      if (applied.index > raft.lastIndex) this.#witnesses.set(life, `entry ${applied.index}`);
      const isLatest = position.incarnation === incarnation - 1;
      if (isLatest && term > raft.term) this.#witnesses.set(life, `term ${term}`);
    }
  }

  wiped(): void {}

  ended(): void {
    this.close();
  }

  readonly #tap = (to: SimNetwork, from: MemberId, frame: Uint8Array): void => {
    const copy = this.#copy;
    if (copy === undefined) {
      if (from === this.#member && to.handler !== undefined) this.#notePositions(to.life, frame);
      return;
    }
    const evidence = to.life === copy.life ? this.#evidenceOf(from) : undefined;
    if (evidence === undefined) return;
    this.#world.after(STOP_US, undefined, 'older-copy', () => {
      if (copy.isUp) this.#fail(evidence, `goes on after a frame of member ${from}`);
    });
  };

  #notePositions(life: Life, frame: Uint8Array): void {
    for (const message of decodeFrame(frame)) {
      if (message.kind !== 'gossip' || message.topic !== POSITION) continue;
      this.#positions.set(life, readPosition(new BinaryReader(message.payload)));
    }
  }

  /** Undefined if the peer has seen no newer state, or if stray frames may have hidden it. */
  #evidenceOf(peer: MemberId): string | undefined {
    if (this.#wires.strayFrames !== this.#strayFrames) return undefined;
    const node = this.#nodes.find(({ id }) => id === peer);
    return node?.isUp === true ? this.#witnesses.get(node.life) : undefined;
  }

  #fail(evidence: string | undefined, what: string): void {
    if (evidence === undefined) return;
    const who = `member ${this.#member}, on a copy that lacks ${evidence},`;
    this.#world.fail('OlderCopyStops', `${who} ${what}`);
  }
}

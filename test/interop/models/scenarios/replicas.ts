// Replicas on virtual time, for a scenario that chooses the candidates, the late messages and the
// damage. The safety properties are checked after every step.
import assert from 'node:assert/strict';
import { decodeFrame, encodeFrame, type PeerMessage } from '@lockstep/transport';
import { type TestMember, World } from '../../../../packages/replica/test/test-world.ts';
import { check } from './scenario.ts';

export const [A, B, C] = [1, 2, 3];
/** A write that never reaches a majority, so no member may apply it. */
export const UNCOMMITTED = 'uncommitted';

const SEGMENT = 'wal/00000001.wal';
/** Time for a heartbeat and its effects. Several actions fit into one election timeout. */
const ACTION_MS = 120;

/** A leads at the start. No checkpoint is written, so a member has only what its log has. */
export class Replicas {
  /** Selects the messages that wait for `release`. */
  holds: (message: PeerMessage, from: number, to: number) => boolean = () => false;
  readonly #world: World;
  readonly #held: { message: PeerMessage; from: number; to: number }[] = [];
  readonly #senders = new Map<number, (to: number, frame: Uint8Array) => boolean>();
  #candidate: number | undefined;
  readonly #written: string[] = [];
  /** The term in which each write was first applied. */
  readonly #committed = new Map<string, number>();
  readonly #leaders = new Map<number, number>();
  /** By member: the end of the first record with an entry of its last term. */
  readonly #termStarts = new Map<number, { lastTerm: number | undefined; end: number }>();

  constructor(members = 3) {
    this.#world = new World({ members, wal: true, tuning: { checkpointFlushMs: 1_000_000 } });
    for (const member of this.#world.members) this.#intercept(member);
    this.#run();
    this.campaign(A);
    this.#run();
    assert.equal(this.#world.leader?.id, A);
  }

  /** Only these members reach each other. */
  connect(...ids: number[]): void {
    const { hub, ids: all } = this.#world;
    for (const one of all) {
      for (const other of all.filter((id) => id > one)) {
        if (ids.includes(one) && ids.includes(other)) hub.heal(one, other);
        else hub.cut(one, other);
      }
    }
    this.#world.time.settle();
  }

  kill(...ids: number[]): void {
    for (const id of ids) this.#world.kill(this.#world.member(id));
  }

  start(...ids: number[]): void {
    for (const id of ids) {
      this.#world.start(this.#world.member(id));
      this.#intercept(this.#world.member(id));
    }
    this.#run();
  }

  campaign(id: number): void {
    this.#candidate = id;
    this.#world.member(id).replica.raft.campaign();
    this.#run();
    this.#candidate = undefined;
  }

  write(id: number, ...texts: string[]): void {
    for (const text of texts) {
      this.#written.push(text);
      this.#world.member(id).write(text);
      this.#run();
    }
  }

  read(id: number): void {
    const member = this.#world.member(id);
    const expected = [...this.#committed.keys()];
    let isFresh = true;
    const reached = (): void => {
      isFresh = expected.every((text) => member.has(text));
    };
    member.replica.readIndex({ reached, failed: () => {} });
    this.#run();
    check('freshRead', isFresh);
  }

  release(kind: PeerMessage['kind']): void {
    for (const { message, from, to } of this.#held.splice(0)) {
      if (message.kind === kind) this.#senders.get(from)!(to, encodeFrame([message]));
    }
    this.#run();
  }

  endOfLog(id: number): number {
    return this.#world.member(id).replica.status().logBytes;
  }

  garble(id: number, from: number, to = this.endOfLog(id)): void {
    const inode = this.#world.member(id).files.names.file(SEGMENT)!;
    inode.write(from, new Uint8Array(to - from).fill(0x55));
    inode.sync(inode.order);
  }

  /** Damages only the record with that write. */
  corrupt(id: number, text: string): void {
    const inode = this.#world.member(id).files.names.file(SEGMENT)!;
    const at = Buffer.from(inode.read(0, inode.size)).indexOf(text);
    assert(at > 0, `${text} is not in the log of member ${id}`);
    this.garble(id, at, at + 1);
  }

  corruptTermStart(id: number): void {
    const { end } = this.#termStarts.get(id)!;
    this.garble(id, end - 8, end);
  }

  removeTermCopies(id: number): void {
    const { names } = this.#world.member(id).files;
    for (const path of ['term-1', 'term-2']) names.unlink(path);
    names.sync('', names.order);
  }

  #intercept({ id: from, network }: TestMember): void {
    const send = network!.send.bind(network);
    this.#senders.set(from, send);
    network!.send = (to, frame, channel) => {
      const passed: PeerMessage[] = [];
      for (const message of decodeFrame(frame)) {
        // A vote request for term 0 is the term inquiry.
        if (message.kind === 'vote' && message.term > 0 && from !== this.#candidate) continue;
        if (this.holds(message, from, to)) this.#held.push({ message, from, to });
        else passed.push(message);
      }
      return passed.length === 0 || send(to, encodeFrame(passed), channel);
    };
  }

  #run(): void {
    const { time, members } = this.#world;
    let isOver = false;
    time.setTimer(ACTION_MS, () => {
      isOver = true;
    });
    for (let steps = 0; !isOver; steps++) {
      assert(steps < 100_000, 'virtual time stalls');
      time.step();
      for (const member of members) if (member.life.alive) this.#observe(member);
    }
  }

  #observe(member: TestMember): void {
    const { id, role, term, applied, lastIndex, lastTerm, stableIndex } =
      member.replica.raft.status();
    if (stableIndex === lastIndex && lastTerm !== this.#termStarts.get(id)?.lastTerm) {
      this.#termStarts.set(id, { lastTerm, end: this.endOfLog(id) });
    }
    check('stateMachineSafety', !member.has(UNCOMMITTED));
    for (const text of this.#written) {
      if (member.has(text) && !this.#committed.has(text)) this.#committed.set(text, term);
    }
    assert.ifError(member.fatal);
    if (role !== 'leader') return;
    check('electionSafety', (this.#leaders.get(term) ?? id) === id);
    this.#leaders.set(term, id);
    for (const [text, inTerm] of this.#committed) {
      check('leaderCompleteness', term <= inTerm || applied < lastIndex || member.has(text));
    }
  }
}

// Connects Raft to the state, the disk and the peers.
import {
  type Configuration,
  type Entry,
  type ProposeResult,
  type Raft,
  RaftDriver,
  type SnapshotMeta,
} from '@lockstep/raft';
import type { Disk } from './disk.ts';
import { type Packet, Peers, type Sender } from './peers.ts';
import { type Snapshot, saveSnapshot } from './snapshot.ts';
import { applyChange, applyWrite, type MemberChange, type State, type Write } from './state.ts';

export interface Reply {
  readonly status: number;
  readonly text?: string;
  /** The address at which the client must repeat its request. */
  readonly leader?: string;
}

const DONE: Reply = { status: 204 };
const NO_LEADER: Reply = { status: 503, text: 'there is no leader; try again' };
const UNKNOWN: Reply = { status: 504, text: 'leadership was lost; the request may still apply' };

const encode = (command: Write | MemberChange): Uint8Array => Buffer.from(JSON.stringify(command));
const decode = <T>({ data }: Entry): T => JSON.parse(Buffer.from(data).toString());

export class Member {
  readonly raft: Raft;
  readonly #driver: RaftDriver;
  readonly #disk: Disk;
  readonly #snapshotEntries: number;
  readonly #senders = new Map<number, string>();
  /** The proposals that clients wait for, by term and index, which together name one entry. */
  readonly #waiting = new Map<string, (reply: Reply) => void>();
  #state: State;
  /** The position of the snapshot on disk. */
  #saved: SnapshotMeta;

  constructor(self: Sender, disk: Disk, snapshotEntries: number) {
    const { log, incarnation, snapshot } = disk;
    const peers = new Peers(self);
    this.#disk = disk;
    this.#snapshotEntries = snapshotEntries;
    this.#state = snapshot.state;
    this.#saved = snapshot.meta;
    this.#driver = new RaftDriver(
      { id: self.id, incarnation, log },
      {
        send: (message) => peers.send(this.#addressOf(message.to), message),
        store: (task, done) => log.append(task, done),
        apply: (entry) => {
          applyWrite(this.#state, decode(entry));
          this.#answer(entry, DONE);
        },
        changeMembers: (entry) => this.#applyChange(entry),
        sendSnapshot: (to, done) =>
          peers.sendSnapshot(this.#addressOf(to), this.#snapshot()).then(done),
      },
    );
    this.raft = this.#driver.raft;
    // Raft starts at the beginning of the log. This skips what the snapshot already contains, and
    // finishes an installation that a crash has interrupted.
    if (snapshot.meta.index >= log.firstIndex()) this.raft.snapshotInstalled(snapshot.meta);
  }

  tick(): void {
    this.raft.tick();
    this.#flush();
    if (this.raft.status().applied - this.#saved.index >= this.#snapshotEntries) this.#compact();
  }

  receive({ sender, messages, snapshot }: Packet): void {
    this.#senders.set(sender.id, sender.address);
    for (const message of messages) this.raft.step(message);
    if (snapshot !== undefined) this.#install(snapshot);
    this.#flush();
  }

  logAvailable(): void {
    this.raft.logAvailable();
    this.#flush();
  }

  async read(key: string): Promise<Reply> {
    const isCurrent = new Promise<boolean>((resolve) => this.#driver.read(resolve));
    this.#flush();
    if (!(await isCurrent)) return NO_LEADER;
    const text = this.#state.values.get(key);
    return text === undefined ? { status: 404, text: 'no such key' } : { status: 200, text };
  }

  write(write: Write): Promise<Reply> {
    return this.#outcome(this.raft.propose([encode(write)]));
  }

  async change(change: MemberChange): Promise<Reply> {
    const peer = this.raft.status().peers.find(({ id }) => id === change.id);
    // A voter that is down or far behind would count towards the quorum, and not help to reach it.
    if (change.kind === 'promote' && peer && !(peer.recentlyActive && peer.state === 'replicate')) {
      return { status: 503, text: `member ${peer.id} has not caught up; try again` };
    }
    return this.#outcome(this.raft.proposeConfiguration(encode(change)));
  }

  async #outcome(result: ProposeResult): Promise<Reply> {
    const { leader, term, lastIndex } = this.raft;
    if (result === 'not-leader')
      return leader === 0 ? NO_LEADER : { status: 307, leader: this.#addressOf(leader) };
    if (result !== 'ok') return { status: 503, text: `the leader is ${result}; try again` };
    const reply = new Promise<Reply>((resolve) =>
      this.#waiting.set(`${term}/${lastIndex}`, resolve),
    );
    this.#flush();
    return reply;
  }

  #answer({ term, index }: Entry, reply: Reply): void {
    this.#waiting.get(`${term}/${index}`)?.(reply);
    this.#waiting.delete(`${term}/${index}`);
  }

  #flush(): void {
    this.#driver.flush();
    if (this.raft.role === 'leader') return;
    for (const resolve of this.#waiting.values()) resolve(UNKNOWN);
    this.#waiting.clear();
  }

  #applyChange(entry: Entry): Configuration | undefined {
    const next = applyChange(this.#state, this.raft.status().configuration, decode(entry));
    const isRefused = typeof next === 'string';
    this.#answer(entry, isRefused ? { status: 409, text: next } : DONE);
    return isRefused ? undefined : next;
  }

  /** Raft addresses only members of its configuration, and those that have sent it a message. */
  #addressOf(id: number): string {
    return this.#state.addresses.get(id) ?? this.#senders.get(id)!;
  }

  #snapshot(): Snapshot {
    const { applied: index, configuration } = this.raft.status();
    return {
      meta: { index, term: this.#disk.log.term(index)!, configuration },
      state: this.#state,
    };
  }

  /** Keeps the entries since the previous snapshot, for members that lag only a little. */
  #compact(): void {
    const { index, term, configuration } = this.#saved;
    this.#save(this.#snapshot());
    this.#disk.log.compact(index, term, configuration);
  }

  #install(snapshot: Snapshot): void {
    if (this.raft.role === 'leader' || snapshot.meta.index <= this.raft.status().applied) return;
    this.#save(snapshot);
    this.#state = snapshot.state;
    this.raft.snapshotInstalled(snapshot.meta);
    console.log(`installed a snapshot at index ${snapshot.meta.index}`);
  }

  #save(snapshot: Snapshot): void {
    saveSnapshot(this.#disk.path, snapshot);
    this.#saved = snapshot.meta;
  }
}

import { EventEmitter } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ChangeResult } from './applier.ts';
import { openDirectory } from './directory.ts';
import { check, NodeError, wrapped } from './errors.ts';
import { Loop } from './loop.ts';
import { type Change, present } from './members.ts';
import { checkAddress, checkId, type NodeOptions, settingsOf } from './options.ts';
import { credentialsOf } from './peers.ts';
import { COMMAND_BYTES_MAX } from './proposals.ts';

export interface Member {
  readonly id: number;
  readonly address: string;
  /** False for a learner, which gets the log and does not count towards a majority. */
  readonly isVoter: boolean;
}

/** What this member knows. It is current only after `read`. */
export interface NodeStatus {
  readonly id: number;
  readonly leader: number | undefined;
  readonly term: number;
  /** The index of the last applied log entry. An entry can hold many commands. */
  readonly applied: number;
  readonly members: readonly Member[];
}

type NodeEvents = {
  leader: [leader: number | undefined];
  removed: [];
  error: [error: NodeError];
};

const POLL_MS = 10;

/** Opens a member, with the state that its directory holds. It does not wait for other members. */
export async function openNode<Result>(options: NodeOptions<Result>): Promise<RaftNode<Result>> {
  const settings = settingsOf(options);
  const credentials = credentialsOf(settings);
  let loop: Loop | undefined;
  let earlyError: NodeError | undefined;
  try {
    const directory = await openDirectory(settings, {
      failed(error) {
        earlyError = wrapped('IO', `the log in ${settings.directory} failed`, error);
        loop?.fail(earlyError);
      },
      available: () => loop?.logAvailable(),
      space(isFull) {
        if (isFull) settings.log(`the disk of ${settings.directory} is full`);
      },
    });
    loop = new Loop(settings, options, directory);
    if (earlyError !== undefined) throw earlyError;
    await loop.start(credentials);
    return new RaftNode(loop);
  } catch (cause) {
    const error = wrapped('IO', `cannot open ${settings.directory}`, cause);
    loop?.fail(error);
    await loop?.release();
    throw error;
  }
}

export class RaftNode<Result> extends EventEmitter<NodeEvents> {
  readonly #loop: Loop;
  #leader = 0;
  #isBinding = false;
  #closed: Promise<void> | undefined;

  /** Use `openNode`. */
  constructor(loop: Loop) {
    super();
    this.#loop = loop;
    loop.events = { iterated: () => this.#iterated(), stopped: (error) => this.#stopped(error) };
  }

  /** The member that this one takes for the leader. It may have been replaced already. */
  get leader(): number | undefined {
    return this.#loop.isStopped ? undefined : this.#loop.raft.leader || undefined;
  }

  status(): NodeStatus {
    const { id, term, applied, configuration } = this.#loop.raft.status();
    const members = present(this.#loop.applier.members).map((member) => ({
      id: member.id,
      address: member.address,
      isVoter: configuration.voters.includes(member.id),
    }));
    return { id, leader: this.leader, term, applied, members };
  }

  /** Forms a new cluster. Call it once, at any initial member, while all of them run. */
  async bootstrap(): Promise<void> {
    const loop = this.#loop;
    const { id, peers, directory } = loop.settings;
    if (loop.error !== undefined) throw loop.error;
    if (!loop.wasEmpty) {
      const advice = 'call bootstrap only at the first start of a new cluster';
      throw new NodeError('REFUSED', `${directory} already belongs to a cluster; ${advice}`);
    }
    if (!peers.has(id))
      throw new NodeError('REFUSED', `member ${id} is not in peers: call addMember`);
    loop.isBootstrapping = true;
    if (loop.raft.leader === 0) loop.raft.campaign();
    await this.read().finally(() => {
      loop.isBootstrapping = false;
    });
  }

  /** Resolves with the result of `apply` at this member, once a majority has stored the command. */
  propose(command: Uint8Array | string): Promise<Result> {
    const isBytes = typeof command === 'string' || command instanceof Uint8Array;
    if (isBytes && Buffer.byteLength(command) <= COMMAND_BYTES_MAX) {
      return this.#submit(command, false) as Promise<Result>;
    }
    const message = `a command must be a string or Uint8Array of up to ${COMMAND_BYTES_MAX} bytes`;
    return Promise.reject(new NodeError('INVALID_ARGUMENT', message));
  }

  /** Resolves once the local state has every command that was acknowledged before this call. */
  read(): Promise<void> {
    const loop = this.#loop;
    if (loop.error !== undefined) return Promise.reject(loop.error);
    loop.wake();
    return loop.reads.add(this.#deadline());
  }

  /** Resolves once this member has a durable snapshot with every command acknowledged before. */
  async takeSnapshot(): Promise<void> {
    await this.read();
    await this.#loop.snapshots.take();
    if (this.#loop.error !== undefined) throw this.#loop.error;
  }

  /** Adds a learner, which is then started with this id and the cluster's initial `peers`. */
  async addMember(id: number, address: string): Promise<void> {
    await this.#change({ kind: 'add', id: checkId(id), address: checkAddress(address, 'address') });
  }

  /** Makes a learner a voter. Waits for it to catch up. */
  async promoteMember(id: number): Promise<void> {
    await this.#change({ kind: 'promote', id: checkId(id) });
  }

  /** Makes a voter a learner, and then removes it. After an error, it may stay a learner. */
  async removeMember(id: number): Promise<void> {
    await this.#change({ kind: 'demote', id: checkId(id) });
    try {
      // A leader that is a learner transfers leadership, and this change goes to its successor.
      await this.#change({ kind: 'remove', id });
    } catch (cause) {
      const { code, message } = cause as NodeError;
      if (code === 'REMOVED' && id === this.#loop.settings.id) return;
      const text = `member ${id} no longer votes, but its removal is open; repeat it (${message})`;
      throw new NodeError(code, text, { outcome: 'unknown', cause });
    }
  }

  /** Resolves once this member knows that the voter `id` leads. */
  async transferLeadership(id: number): Promise<void> {
    checkId(id);
    await this.read();
    const { voters } = this.#loop.raft.status().configuration;
    check(voters.includes(id), `member ${id} cannot lead: the voters are ${voters.join(', ')}`);
    if (await this.#transfer(id, this.#deadline(), () => this.leader === id)) return;
    const { code, message } = this.#loop.error ?? {
      code: 'TIMEOUT',
      message: 'check that it runs',
    };
    throw new NodeError(code, `member ${id} has not taken over: ${message}`);
  }

  /** Transfers leadership if possible, fails the calls that wait, and frees port and directory. */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<void> {
    const loop = this.#loop;
    const { id, peers, configuration } = loop.raft.status();
    const [successor] = peers
      .filter((peer) => peer.id !== id && configuration.voters.includes(peer.id))
      .filter((peer) => peer.recentlyActive && peer.state === 'replicate')
      .sort((a, b) => b.match - a.match);
    if (successor !== undefined) {
      const deadlineMs = performance.now() + loop.settings.electionMs;
      await this.#transfer(successor.id, deadlineMs, () => (this.leader ?? id) !== id);
    }
    loop.fail(new NodeError('CLOSED', 'the node is closed'));
    await loop.release();
  }

  async #transfer(to: number, deadlineMs: number, isDone: () => boolean): Promise<boolean> {
    const loop = this.#loop;
    // A transfer holds up commands until the leader gives it up, so it is repeated only after that.
    for (let nextMs = 0; !isDone(); await sleep(POLL_MS)) {
      const nowMs = performance.now();
      if (loop.isStopped || nowMs > deadlineMs) return false;
      if (nowMs < nextMs) continue;
      nextMs = nowMs + 2 * loop.settings.electionMs;
      loop.raft.transferLeader(to);
      loop.wake();
    }
    return true;
  }

  #deadline(): number {
    return performance.now() + this.#loop.settings.timeoutMs;
  }

  #submit(command: Uint8Array | string, isChange: boolean): Promise<unknown> {
    const loop = this.#loop;
    if (loop.error !== undefined) return Promise.reject(loop.error);
    loop.wake();
    return loop.proposals.add(command, isChange, this.#deadline());
  }

  async #change(change: Change): Promise<void> {
    const deadlineMs = this.#deadline();
    do {
      const result = (await this.#submit(JSON.stringify(change), true)) as ChangeResult;
      if (result === 'done') return;
      if (result !== 'declined') throw new NodeError('REFUSED', result.refusal);
      await sleep(this.#loop.settings.electionMs / 5);
    } while (performance.now() < deadlineMs);
    const why =
      change.kind === 'promote'
        ? `member ${change.id} has not caught up; check that it runs, and try again`
        : `without member ${change.id}, too few voters are up; remove those that are down first`;
    throw new NodeError('TIMEOUT', why);
  }

  #iterated(): void {
    const { raft, applier, settings, directory } = this.#loop;
    this.#noteLeader(raft.leader);
    // Peers refuse this member if it ever returns with another directory.
    const record = applier.members.get(settings.id);
    if (this.#isBinding || record === undefined || record.directory !== undefined) return;
    this.#isBinding = true;
    this.#change({ kind: 'bind', id: settings.id, directory: directory.uuid }).catch(() => {
      this.#isBinding = false;
    });
  }

  /** Listeners run after the iteration, so that their errors are not taken for the node's. */
  #noteLeader(leader: number): void {
    if (leader === this.#leader) return;
    this.#leader = leader;
    process.nextTick(() => this.emit('leader', leader || undefined));
  }

  #stopped(error: NodeError): void {
    this.#noteLeader(0);
    if (error.code === 'CLOSED') return;
    void this.#loop.release().then(() => {
      if (error.code !== 'REMOVED') process.nextTick(() => this.emit('error', error));
      else if (!this.emit('removed')) this.#loop.settings.log(error.message);
    });
  }
}

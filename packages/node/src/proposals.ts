// This member's commands, from `propose` until it applies them. Each is applied at most once, and
// in the order of the calls.
//
// Commands travel in numbered batches, and a batch names the one term in which it may be appended.
// That term's leader takes each number once, so a batch can be sent again after a lost connection.
// If the leader changes, the log decides. Suppose that batches 7 and 8 of term 3 are open, and this
// member applies 7 and then an entry of term 4. Terms never fall in a log, so 8 will never apply.
// Its commands go to the new leader, in a new *session* whose numbers begin at 1 again.
import type { Incarnation, MemberId, Term } from '@lockstep/model';
import { Queue } from '@lockstep/model';
import { type Batch, encodeBatch } from './batch.ts';
import { NodeError, type NodeErrorCode } from './errors.ts';

export const COMMAND_BYTES_MAX = 8 * 1024 * 1024;
const PENDING_BYTES_MAX = 32 * 1024 * 1024;
/** What a waiting command costs besides its bytes, so that empty ones are bounded too. */
const OVERHEAD_BYTES = 256;
const BATCH_BYTES_MAX = 256 * 1024;

export interface Proposal {
  readonly command: Buffer;
  readonly isChange: boolean;
  readonly deadlineMs: number;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: NodeError) => void;
  /** Its caller has got an error. It is not proposed in another session. */
  isAbandoned: boolean;
}

export interface SentBatch {
  readonly batch: Batch;
  readonly data: Uint8Array;
  readonly proposals: readonly Proposal[];
}

const costOf = ({ command }: Proposal): number => command.length + OVERHEAD_BYTES;

export class Proposals {
  /** The term of the last applied entry. */
  term: Term = 0;
  readonly #origin: MemberId;
  readonly #incarnation: Incarnation;
  #unsent = new Queue<Proposal>();
  readonly #sent = new Queue<SentBatch>();
  #session = 0;
  #number = 0;
  #bytes = 0;

  constructor(origin: MemberId, incarnation: Incarnation) {
    this.#origin = origin;
    this.#incarnation = incarnation;
  }

  get session(): number {
    return this.#session;
  }

  get sent(): readonly SentBatch[] {
    return this.#sent.slice(0, this.#sent.length);
  }

  get oldest(): SentBatch | undefined {
    return this.#sent.first;
  }

  add(command: Uint8Array | string, isChange: boolean, deadlineMs: number): Promise<unknown> {
    if (this.#bytes + Buffer.byteLength(command) + OVERHEAD_BYTES > PENDING_BYTES_MAX) {
      const message = 'too many commands wait at this member; await some before you propose more';
      return Promise.reject(new NodeError('OVERLOADED', message));
    }
    return new Promise((resolve, reject) => {
      // A copy, because the caller may reuse its bytes.
      const copy = Buffer.from(command);
      const proposal = { command: copy, isChange, deadlineMs, resolve, reject, isAbandoned: false };
      this.#bytes += costOf(proposal);
      this.#unsent.push(proposal);
    });
  }

  /** The next batch for the leader of `term`. A change of members is a batch of its own. */
  take(): SentBatch | undefined {
    const unsent = this.#unsent;
    const first = unsent.shift();
    if (first === undefined) return undefined;
    const proposals = [first];
    let bytes = costOf(first);
    while (!first.isChange && unsent.first?.isChange === false) {
      bytes += costOf(unsent.first);
      if (bytes > BATCH_BYTES_MAX) break;
      proposals.push(unsent.shift()!);
    }
    return this.#send(first.isChange, proposals);
  }

  /** A batch without commands, ahead of those that wait. */
  takeEmpty(): SentBatch {
    return this.#send(false, []);
  }

  #send(isChange: boolean, proposals: readonly Proposal[]): SentBatch {
    const batch: Batch = {
      isChange,
      term: this.term,
      origin: this.#origin,
      incarnation: this.#incarnation,
      session: this.#session,
      number: ++this.#number,
      commands: proposals.map(({ command }) => command),
    };
    const sent = { batch, data: encodeBatch(batch), proposals };
    this.#sent.push(sent);
    return sent;
  }

  /** Call after a batch has been applied, with each command's result. True if it was open here. */
  applied(batch: Batch, results: readonly unknown[]): boolean {
    const isOwn = batch.origin === this.#origin && batch.incarnation === this.#incarnation;
    if (!isOwn || batch.session !== this.#session) return false;
    const sent = this.#sent.shift();
    if (sent?.batch.number !== batch.number) throw new Error('a batch is applied out of order');
    sent.proposals.forEach((proposal, i) => {
      this.#bytes -= costOf(proposal);
      proposal.resolve(results[i]);
    });
    return true;
  }

  /** Call before an entry of a later term is applied. */
  enterTerm(term: Term): void {
    const again = new Queue<Proposal>();
    for (const proposal of this.sent.flatMap(({ proposals }) => proposals)) {
      if (proposal.isAbandoned) this.#bytes -= costOf(proposal);
      else again.push(proposal);
    }
    while (this.#unsent.length > 0) again.push(this.#unsent.shift()!);
    this.#unsent = again;
    this.#sent.clear();
    this.term = term;
    this.#session++;
    this.#number = 0;
  }

  /** A snapshot has replaced entries, which may have held the open batches. */
  skipTo(term: Term): void {
    const message = 'this member fell behind, and caught up from a snapshot';
    this.#abandon(Number.POSITIVE_INFINITY, 'RESULT_LOST', () => message);
    this.enterTerm(term);
  }

  /** Fails the commands whose deadline is at or before `nowMs`. */
  expire(nowMs: number, code: NodeErrorCode, why: () => string): void {
    this.#abandon(nowMs, code, why);
    let error: NodeError | undefined;
    while (this.#unsent.length > 0 && this.#unsent.first!.deadlineMs <= nowMs) {
      const proposal = this.#unsent.shift()!;
      this.#bytes -= costOf(proposal);
      error ??= new NodeError(code, why());
      proposal.reject(error);
    }
  }

  /** The batches stay open, since the leader takes no later number without them. */
  #abandon(nowMs: number, code: NodeErrorCode, why: () => string): void {
    let error: NodeError | undefined;
    for (let i = 0; i < this.#sent.length; i++) {
      for (const proposal of this.#sent.get(i)!.proposals) {
        if (proposal.deadlineMs > nowMs) return;
        if (proposal.isAbandoned) continue;
        proposal.isAbandoned = true;
        error ??= new NodeError(code, why(), { outcome: 'unknown' });
        proposal.reject(error);
      }
    }
  }
}

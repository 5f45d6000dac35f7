import type { MemberId, Term } from '@lockstep/model';
import type { HardState } from '@lockstep/raft';
import { decodeFrame } from '@lockstep/transport';
import type { World } from '../world.ts';

/**
 * TermKept: after damage, a member confirms nothing to a leader whose successor it has followed,
 * and does not offer its vote again in that successor's term.
 */
export class Terms {
  readonly #world: World;
  /** The term of the newest entry that was ever durable, for members whose log was damaged. */
  readonly #followed = new Map<MemberId, Term>();
  /** What was durable before the last damage. */
  readonly #before = new Map<MemberId, HardState>();

  constructor(world: World) {
    this.#world = world;
  }

  damaged(member: MemberId, lastTerm: Term, hardState: HardState): void {
    this.#followed.set(member, Math.max(lastTerm, this.#followed.get(member) ?? 0));
    this.#before.set(member, hardState);
  }

  stores(member: MemberId, { term, vote }: HardState): void {
    const before = this.#before.get(member);
    if (term !== this.#followed.get(member) || before?.term !== term || before.vote === 0) return;
    if (vote === before.vote || vote === member) return;
    const what = `vote ${vote} in term ${term}, where it has voted for ${before.vote}`;
    this.#world.fail('TermKept', `member ${member} stores ${what}`);
  }

  sends(from: MemberId, frame: Uint8Array): void {
    const followed = this.#followed.get(from);
    if (followed === undefined) return;
    for (const message of decodeFrame(frame)) {
      const confirms =
        message.kind === 'read-index' ||
        (message.kind === 'append-response' && !message.reject) ||
        (message.kind === 'heartbeat-response' && message.readRound > 0);
      if (!confirms || message.term >= followed) continue;
      const what = `${message.kind} in term ${message.term}, after an entry of term ${followed}`;
      this.#world.fail('TermKept', `member ${from} sends ${what}`);
    }
  }
}

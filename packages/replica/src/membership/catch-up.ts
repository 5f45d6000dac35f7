import { type BinaryReader, BinaryWriter, type MemberId } from '@lockstep/model';
import type { Consensus, Host, Peers } from '../host.ts';
import type { Contact } from './contact.ts';
import { isVoter } from './next-configuration.ts';

/** Gossip topic on which the leader lists the learners that have caught up. */
export const CAUGHT_UP = ':caught-up';

/** A learner may be promoted when it holds this part of the leader's log (etcd's rule) … */
const MATCH_PART = 0.9;
/** … and lacks at most this many entries, since a tenth of a long log is a lot. */
const LAG_ENTRIES_MAX = 5000;

/** Election timeouts for which a member's report that it has no state stays valid. */
const STATELESS_ELECTIONS = 2;

/** The leader reports this often per election timeout. A report is valid for one timeout. */
const REPORTS_PER_ELECTION = 4;

export type CatchUpHost = Host & Consensus & Peers & { readonly contact: Contact };

/**
 * Tracks which learners can be promoted: they have a state, and enough of the log not to delay
 * commits. Only the leader knows, and it gossips the list because any member may be asked.
 */
export class CatchUp {
  readonly #host: CatchUpHost;
  #reported: { readonly by: MemberId; readonly ids: readonly MemberId[]; readonly atMs: number };
  #reportMs = Number.NEGATIVE_INFINITY;
  /** Members that wait for a state, and when they last said so. */
  readonly #stateless = new Map<MemberId, number>();

  constructor(host: CatchUpHost) {
    this.#host = host;
    this.#reported = { by: 0, ids: [], atMs: Number.NEGATIVE_INFINITY };
  }

  /** By this member's own view if it leads, otherwise by the leader's recent report. */
  has(id: MemberId): boolean {
    const { leads, engine, nowMs, settings } = this.#host;
    if (leads) return this.#caughtUp().includes(id);
    const { by, ids, atMs } = this.#reported;
    return by === engine.leader && nowMs - atMs < settings.electionMs && ids.includes(id);
  }

  tick(nowMs: number): void {
    const { settings, configuration } = this.#host;
    if (configuration.learners.length === 0) return;
    if (nowMs - this.#reportMs < settings.electionMs / REPORTS_PER_ELECTION) return;
    this.#reportMs = nowMs;
    const ids = this.#caughtUp();
    const writer = new BinaryWriter(32).varint(ids.length);
    for (const id of ids) writer.varint(id);
    this.#host.gossip(CAUGHT_UP, writer.take());
  }

  reported(by: MemberId, reader: BinaryReader): void {
    const ids: MemberId[] = [];
    for (let left = reader.varint(); left > 0; left--) ids.push(reader.varint());
    this.#reported = { by, ids, atMs: this.#host.nowMs };
  }

  /** The member has at most the log, so it knows neither the state nor the members. */
  lacksState(id: MemberId): void {
    this.#stateless.set(id, this.#host.nowMs);
  }

  /** The member installed the snapshot that this member sent. */
  hasState(id: MemberId): void {
    this.#stateless.delete(id);
  }

  #caughtUp(): MemberId[] {
    const { engine, contact, nowMs, settings } = this.#host;
    const { peers, lastIndex, configuration } = engine.status();
    const statelessMs = nowMs - STATELESS_ELECTIONS * settings.electionMs;
    return peers
      .filter(({ id, match, state }) => {
        if (state !== 'replicate' || isVoter(configuration, id)) return false;
        if (match < MATCH_PART * lastIndex || lastIndex - match > LAG_ENTRIES_MAX) return false;
        if ((this.#stateless.get(id) ?? Number.NEGATIVE_INFINITY) > statelessMs) return false;
        return contact.heardWithin(id, settings.electionMs, nowMs);
      })
      .map(({ id }) => id);
  }
}

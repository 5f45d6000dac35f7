import { type MemberId, NO_MEMBER, probe } from '@lockstep/model';
import type { Configuration } from '@lockstep/raft';
import type { StateHash } from '@lockstep/transport';
import type { Consensus, Data, Host, Peers } from '../host.ts';

/** Samples kept per member, so that a lagging member's still overlap with the others'. */
const SAMPLES_KEPT = 8;

type HashHost = Host & Consensus & Peers & Pick<Data, 'machine'>;

/**
 * Compares state hashes through the log. Every member samples its hash at fixed indexes and reports
 * it to the leader. The leader logs only a hash on which a majority of voters agrees, even if its
 * own differs, so that a diverged member stops and never the majority.
 */
export class HashChecks {
  readonly #host: HashHost;
  readonly #samples = new Map<MemberId, StateHash[]>();
  #own: StateHash | undefined;
  /** Identifies the last report, so that it is sent once per leader and connection. */
  #reported = '';
  #checkedIndex = 0;
  #disputedIndex = 0;

  constructor(host: HashHost) {
    this.#host = host;
  }

  applied(index: number): void {
    if (index % this.#host.settings.hashCheckEntries !== 0) return;
    this.#own = { kind: 'state-hash', index, hash: this.#host.machine.stateHash() };
    this.received(this.#host.settings.member, this.#own);
  }

  /** Followers keep samples too, since they may become leader. */
  received(from: MemberId, sample: StateHash): void {
    const others = (this.#samples.get(from) ?? []).filter(({ index }) => index !== sample.index);
    others.push(sample);
    this.#samples.set(from, others.slice(-SAMPLES_KEPT));
  }

  /** A follower reports its sample. A leader returns a hash check command if one is due. */
  tick(): Uint8Array | undefined {
    const { engine, options, leads } = this.#host;
    if (options.hashCheck === undefined || this.#own === undefined) return undefined;
    if (!leads) {
      this.#report(engine.leader, this.#own);
      return undefined;
    }
    const agreed = this.#agreed();
    if (agreed === undefined) return undefined;
    this.#checkedIndex = agreed.index;
    return options.hashCheck(agreed.index, agreed.hash);
  }

  #report(leader: MemberId, own: StateHash): void {
    if (leader === NO_MEMBER || !this.#host.isLinked(leader)) return;
    const reported = `${leader} ${this.#host.linkOf(leader)} ${own.index} ${own.hash}`;
    if (reported === this.#reported) return;
    this.#reported = reported;
    this.#host.outbox.add(leader, own);
  }

  /** The newest index, not checked yet, for which one hash has a majority. */
  #agreed(): StateHash | undefined {
    const { configuration } = this.#host;
    for (const { index } of this.#own === undefined ? [] : this.#indexes()) {
      const hashes = this.#hashesAt(index);
      for (const hash of new Set(hashes.values())) {
        if (isMajority(configuration, (id) => hashes.get(id) === hash)) {
          return { kind: 'state-hash', index, hash };
        }
      }
      this.#dispute(index, hashes, configuration);
    }
    return undefined;
  }

  #indexes(): StateHash[] {
    const own = this.#samples.get(this.#host.settings.member) ?? [];
    return own.filter(({ index }) => index > this.#checkedIndex).reverse();
  }

  #hashesAt(wanted: number): Map<MemberId, string> {
    const hashes = new Map<MemberId, string>();
    for (const [member, samples] of this.#samples) {
      const sample = samples.find(({ index }) => index === wanted);
      if (sample !== undefined) hashes.set(member, sample.hash);
    }
    return hashes;
  }

  /** No hash can reach a majority. No member is stopped, since any may be the wrong one. */
  #dispute(index: number, hashes: Map<MemberId, string>, configuration: Configuration): void {
    if (index <= this.#disputedIndex) return;
    for (const hash of new Set(hashes.values())) {
      if (isMajority(configuration, (id) => (hashes.get(id) ?? hash) === hash)) return;
    }
    this.#disputedIndex = index;
    const said = [...hashes].map(([id, hash]) => `member ${id} has ${hash}`).join(', ');
    probe('state hashes in dispute');
    this.#host.options.log?.(
      `STATE DIVERGES at index ${index} and no majority agrees: ${said}; no member was stopped`,
    );
  }
}

/** True if `counts` holds for a majority of voters in both halves. */
function isMajority(configuration: Configuration, counts: (id: MemberId) => boolean): boolean {
  return [configuration.voters, configuration.votersOutgoing].every(
    (voters) => voters.length === 0 || voters.filter(counts).length * 2 > voters.length,
  );
}

import { autoCompactionPeriod, autoCompactionRevisions } from '@lockstep/adapter-etcd';
import { type Clock, LockstepError, type Timer } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { encodeSeedOption, type OptionSetting, QUOTA_OPTION } from '@lockstep/state-machine';
import { parseDuration } from './option-value.ts';
import type { Settings } from './settings.ts';

/** Values of cluster options, by name. */
export type Seeds = ReadonlyMap<string, number | boolean>;

const HOUR_MS = 3_600_000;
const CHECK_MS = 1000;

/** The cluster options that flags set. A flag at its default sets nothing. */
export function optionSeeds(settings: Settings): Seeds {
  const seeds = new Map<string, number>();
  const quota = Number(settings['quota-backend-bytes']);
  if (quota !== 0) seeds.set(QUOTA_OPTION.name, quota);
  const retention = settings['auto-compaction-retention'].trim();
  if (Number(retention) === 0) return seeds;
  const isNumber = /^\d+(\.\d+)?(e\+?\d+)?$/i.test(retention);
  if (settings['auto-compaction-mode'] === 'revision') {
    if (!isNumber || !Number.isSafeInteger(Number(retention)))
      throw refusal(retention, 'accepts a number of revisions in this mode');
    return seeds.set(autoCompactionRevisions.name, Number(retention));
  }
  // As in etcd a bare number is hours.
  const periodMs = isNumber ? Number(retention) * HOUR_MS : parseDuration(retention);
  if (periodMs === undefined) throw refusal(retention, 'accepts 30m, 12h, or a number of hours');
  // Compact by age only.
  seeds.set(autoCompactionRevisions.name, 0);
  return seeds.set(autoCompactionPeriod.name, Math.round(periodMs));
}

function refusal(given: string, why: string): LockstepError {
  return new LockstepError('INVALID_OPTION', '--auto-compaction-retention', `'${given}'`, why);
}

/**
 * Sets cluster options that are still unset to the values of the leader's flags, once every member
 * supports them. Afterwards the cluster's value takes precedence over flags.
 */
export class OptionSeeding {
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #seeds: Seeds;
  #timer: Timer | undefined;

  constructor(replica: Replica, clock: Clock, seeds: Seeds) {
    this.#replica = replica;
    this.#clock = clock;
    this.#seeds = seeds;
    this.#check();
  }

  #check(): void {
    const { state } = this.#replica;
    const open = state.options().filter((row) => !row.isSet && this.#seeds.has(row.option.name));
    if (open.length === 0) return;
    if (this.#replica.status().role === 'leader') this.#set(open);
    this.#timer = this.#clock.setTimer(CHECK_MS, () => this.#check());
  }

  #set(open: readonly OptionSetting[]): void {
    for (const { option } of open) {
      this.#replica.submit(encodeSeedOption(option.name, this.#seeds.get(option.name)!));
    }
  }

  close(done: () => void): void {
    this.#timer?.cancel();
    done();
  }
}

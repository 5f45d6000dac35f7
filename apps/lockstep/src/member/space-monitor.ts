import type { Clock, Timer } from '@lockstep/model';
import { every, formatBytes } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { encodeSetMemoryLimit, QUOTA_OPTION } from '@lockstep/state-machine';
import type { Logger } from 'pino';
import type { Settings } from '../settings/settings.ts';
import { dataLimitBytes, readMemoryFacts } from './memory-size.ts';

const CHECK_MS = 250;
/** A store at its limit may fill and free constantly, so changes are logged at most this often. */
const CHECKS_BETWEEN_LINES = 8;

/** This member's memory limit for data; 0 is none. */
export function memoryLimitOf(settings: Settings, log: Logger): number {
  const facts = readMemoryFacts();
  const given = Number(settings['memory-limit-bytes']);
  const limit = given === 0 ? dataLimitBytes(facts) : Math.max(0, given);
  log.info(
    `Memory: ${formatBytes(facts.totalBytes)} in all, ` +
      `heap limit ${formatBytes(facts.heapBytes)}, ` +
      `limit for data ${limit === 0 ? 'none' : formatBytes(limit)}.`,
  );
  return limit;
}

/** Publishes this member's memory limit, and logs when memory, quota or disk run out. */
export class SpaceMonitor {
  readonly #replica: Replica;
  readonly #log: Pick<Logger, 'info' | 'warn' | 'error'>;
  readonly #limitBytes: number;
  readonly #timer: Timer;
  #isPublishing = false;
  #isDiskFull = false;
  #isRefusing = false;
  #isUnprotected = false;
  #quietChecks = 0;

  constructor(
    replica: Replica,
    clock: Clock,
    log: Pick<Logger, 'info' | 'warn' | 'error'>,
    limitBytes: number,
  ) {
    this.#replica = replica;
    this.#log = log;
    this.#limitBytes = limitBytes;
    this.#check();
    this.#timer = every(clock, CHECK_MS, () => this.#check());
  }

  close(done: () => void): void {
    this.#timer.cancel();
    done();
  }

  #check(): void {
    this.#publish();
    this.#reportDisk();
    this.#reportRefusal();
    this.#reportUnprotected();
  }

  #publish(): void {
    const { state, member, inContact } = this.#replica;
    if (this.#isPublishing || !inContact) return;
    const own = state.members().find(({ id }) => id === member);
    if (own === undefined || (own.memoryLimitBytes ?? 0) === this.#limitBytes) return;
    this.#isPublishing = true;
    const done = (): void => {
      this.#isPublishing = false;
    };
    this.#replica.submit(encodeSetMemoryLimit(this.#limitBytes), { applied: done, failed: done });
  }

  #reportDisk(): void {
    const isFull = this.#replica.diskFull;
    if (isFull === this.#isDiskFull) return;
    this.#isDiskFull = isFull;
    if (!isFull) this.#log.info('The disk has space again.');
    else {
      this.#log.error(
        'No space left on the disk of the data directory: this member will stop storing writes. ' +
          'Free some space; the member then continues automatically.',
      );
    }
  }

  #reportRefusal(): void {
    const { outOfSpace } = this.#replica.state;
    if (this.#quietChecks-- > 0 || outOfSpace === this.#isRefusing) return;
    this.#isRefusing = outOfSpace;
    this.#quietChecks = CHECKS_BETWEEN_LINES;
    if (outOfSpace) this.#log.warn(`Refusing writes that add data: ${this.#cause()}`);
    else this.#log.info('Accepting writes again.');
  }

  #cause(): string {
    const { state } = this.#replica;
    const { memoryBytes = 0, memoryLimitBytes: limit = 0 } = state;
    if (limit === 0 || memoryBytes < limit) {
      return (
        `${formatBytes(state.liveBytes)} of data use up the quota. ` +
        `Delete keys, compact etcd history, or raise the option ${QUOTA_OPTION.name}.`
      );
    }
    const smallest = state.members().filter((member) => member.memoryLimitBytes === limit);
    const names = smallest.map(({ name }) => name).join(', ');
    return (
      `the data has reached the memory limit of ${formatBytes(limit)} (${names}). ` +
      `Delete keys, compact etcd history, or restart ${names} with more memory.`
    );
  }

  /** Apply does not enforce the limit of a learner, nor any limit during an upgrade. */
  #reportUnprotected(): void {
    const { memoryBytes = 0, outOfSpace } = this.#replica.state;
    const limit = this.#limitBytes;
    if (limit === 0 || memoryBytes < 0.9 * limit) this.#isUnprotected = false;
    if (this.#isUnprotected || limit === 0 || memoryBytes < 1.1 * limit || outOfSpace) return;
    this.#isUnprotected = true;
    this.#log.warn(
      `The data exceeds this member's memory limit of ${formatBytes(limit)}, and writes are not ` +
        'refused for it. Restart it with more memory.',
    );
  }
}

// An empty data directory may be a lost or unmounted one. A cluster formed there would grant held
// locks again, so its tokens start from the clock. See docs/decisions/0026-deliberate-bootstrap.md.
import { statSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { ApiError, type ApiRoute } from '@lockstep/admin';
import type { Point } from '@lockstep/backup';
import type { LockstepError, Revision } from '@lockstep/model';
import { BUMP_MAX } from '../settings/options.ts';
import type { Settings } from '../settings/settings.ts';
import { hasPermit } from './bootstrap-permit.ts';
import { nodeClock } from './node-ports.ts';
import { clockFloor, plannedFloor } from './revision-floor.ts';

/** Then the member exits, because only a new container or service may see a late mount. */
const WAIT_MS_MAX = 600_000;
const ARCHIVE_PATIENCE_MS = 5000;

export const RESTORE_OR_BOOTSTRAP: string =
  "mount the member's volume, or stop the member and use `lockstep snapshot restore`; for an " +
  'empty cluster, with higher fencing tokens than any earlier one, run `lockstep bootstrap`';

const REPLACE = 'if only this member has lost its disk, start the others and replace it';

const ONLY_JOINS =
  'this member only joins a cluster; to form one, start it with --initial-cluster-state new';

interface Archived {
  readonly highest?: Point | undefined;
  readonly objection?: string;
}

/** Decides whether a member without data, and without a peer that has any, forms a cluster. */
export class BootstrapGate {
  /** Why the member waits, and what to do. */
  refusal: string | undefined;
  /** The new cluster's first revision. Undefined if it counts from 1. */
  floor: Revision | undefined;
  readonly #settings: Settings;
  readonly #warn: (text: string) => void;
  readonly #highestArchived: () => Promise<Point | undefined>;
  readonly #warned = new Set<string>();
  #deadlineMs = nodeClock.monotonicMs() + WAIT_MS_MAX;
  #touchedMs: number | undefined;
  #archived: Promise<Archived> | undefined;

  constructor(
    settings: Settings,
    warn: (text: string) => void,
    highestArchived: () => Promise<Point | undefined> = async () => undefined,
  ) {
    this.#settings = settings;
    this.#warn = warn;
    this.#highestArchived = highestArchived;
  }

  /** Throws when the member has waited too long. */
  async isOpen(): Promise<boolean> {
    if (this.floor !== undefined) return true;
    const objection = await this.#objection();
    if (objection === undefined || this.floor !== undefined) return true;
    this.#wait(`forms no cluster: ${objection}`, `${REPLACE}; otherwise ${RESTORE_OR_BOOTSTRAP}`);
    return false;
  }

  /** For a member that may only join, and cannot yet. Throws when it has waited too long. */
  waitToJoin({ message, hint }: LockstepError): void {
    this.#wait(`waits to join: ${message}`, hint);
  }

  /** The chart's scripts read these reasons. */
  #wait(reason: string, next: string): void {
    const { name, 'data-dir': path } = this.#settings;
    this.refusal = `${name} has no data in ${path}, and ${reason}. Next: ${next}`;
    // The chart's restore keeps touching the directory, because it would end with this container.
    const touchedMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs;
    if (touchedMs !== this.#touchedMs) this.#deadlineMs = nodeClock.monotonicMs() + WAIT_MS_MAX;
    this.#touchedMs = touchedMs;
    if (nodeClock.monotonicMs() > this.#deadlineMs) throw new Error(this.refusal);
    this.warnOnce(this.refusal);
  }

  warnOnce(text: string): void {
    if (!this.#warned.has(text)) this.#warn(text);
    this.#warned.add(text);
  }

  readonly route: ApiRoute = {
    method: 'POST',
    path: '/api/bootstrap',
    answer: async ({ body: { bumpRevision: bump = 0 }, caller }) => {
      if (typeof bump !== 'number' || !Number.isInteger(bump) || bump < 0 || bump > BUMP_MAX) {
        throw new ApiError(400, `bumpRevision accepts a whole number up to ${BUMP_MAX}`);
      }
      if (this.#settings['initial-cluster-state'] === 'existing') {
        throw new ApiError(409, ONLY_JOINS);
      }
      const { highest } = await this.#readArchive();
      if (this.refusal === undefined) throw new ApiError(503, 'the member is starting');
      try {
        this.floor ??= floorAbove(highest, bump);
      } catch (error) {
        throw new ApiError(409, (error as Error).message);
      }
      this.#warn(`Forming an empty cluster above revision ${this.floor}, as ${caller} asked.`);
      return { revision: this.floor };
    },
  };

  async #objection(): Promise<string | undefined> {
    const slow: Archived = { objection: 'its backup target has not answered yet' };
    const late = setTimeout(ARCHIVE_PATIENCE_MS, slow, { ref: false });
    const { objection } = await Promise.race([this.#readArchive(), late]);
    if (objection !== undefined) return objection;
    const isManual = this.#settings['manual-bootstrap'] === 'true';
    if (isManual && !hasPermit(this.#settings['data-dir'])) return 'manual-bootstrap is set';
    if (!isManual && this.#settings['count-from-one'] === 'true') return undefined;
    const { revision, basis } = clockFloor();
    if (basis === 'wrong-clock') return 'its clock is wrong';
    this.floor ??= revision;
    return undefined;
  }

  /** Only a cluster that was found is remembered: an empty share may not be mounted yet. */
  #readArchive(): Promise<Archived> {
    this.#archived ??= this.#highestArchived().then(
      (highest): Archived => {
        if (highest === undefined) this.#archived = undefined;
        const objection = `its backup holds an earlier cluster, at revision ${highest?.revision}`;
        return highest === undefined ? {} : { highest, objection };
      },
      ({ message }: Error): Archived => {
        this.#archived = undefined;
        return { objection: `its backup may hold an earlier cluster (${message})` };
      },
    );
    return this.#archived;
  }
}

const floorAbove = (highest: Point | undefined, bump: number): Revision =>
  Math.max(plannedFloor({ revision: 1 }, nodeClock.wallMs(), bump, highest).revision, bump + 1);

// Keeps the versions of tracked keys. They count against no limit, so they never cause a refusal.
// Instead, they may use only the room that the data leaves.
import { type ClusterTimeMs, EMPTY_BYTES, SINCE, toByteString } from '@lockstep/model';
import type {
  AnyKeyspace,
  AppliedTransaction,
  ClusterOption,
  Extension,
  StateReader,
} from '../contract.ts';
import type { StoreReader } from '../store/state-reader.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import { differencesOf, type TrackedKeyspaces, trackedKeyspaces } from './differences.ts';
import { eraseProcedure } from './erase.ts';
import { Cause, GAPS, noteAged, noteGap } from './gaps.ts';
import { endRestore, type Moment, openRestoreOf, PERIODS, periodsOf } from './periods.ts';
import { TRACKED, trackProcedure } from './tracked.ts';
import {
  addVersion,
  isOfPrefix,
  VERSIONS,
  type Version,
  versionBytes,
  versionId,
  versionIndex,
} from './versions.ts';

const DAY_MS = 86_400_000;
/** A full cluster keeps this share of its limit, so that what filled it can be traced. */
const SHARE_WHEN_FULL = 1 / 50;
/** Bounds what one step drops, beyond what it has added. */
const STEP_BYTES = 1024 * 1024;

const RETENTION: ClusterOption<number> = {
  name: 'changes-retention-days',
  default: 30,
  doc: 'For how many days the changes of tracked keys are kept, with their old values.',
  min: 1,
  max: 3650,
  since: SINCE.storedChanges,
};

const BYTES_MAX: ClusterOption<number> = {
  name: 'changes-max-bytes',
  default: 64 * 1024 * 1024,
  doc: 'Memory for the changes of tracked keys. The busiest keys lose their oldest changes first.',
  min: 0,
  max: 1024 * 1024 * 1024,
  since: SINCE.storedChanges,
};

export const CHANGES_EXTENSION: Extension = {
  name: 'changes',
  keyspaces: [VERSIONS, GAPS],
  procedures: [trackProcedure, eraseProcedure],
  options: [RETENTION, BYTES_MAX],
};

/** Whether the state keeps that keyspace's changes. Otherwise each member's journal does. */
export const keepsVersions = (state: StateReader, keyspace: AnyKeyspace): boolean =>
  state.featureLevel >= SINCE.storedChanges &&
  (state as StoreReader).store.settingReaders.has(keyspace);

/** How many bytes the versions may take now. */
function roomOf(state: StoreReader): number {
  const { store } = state;
  const left = (limit: number, used: number): number =>
    Math.max(SHARE_WHEN_FULL * limit, limit - used);
  return Math.min(
    state.option(BYTES_MAX),
    left(store.quotaBytes, store.liveBytes),
    left(store.memoryLimitBytes || Number.POSITIVE_INFINITY, store.memoryBytes),
  );
}

/** Its writes are transactions of their own, which take no revision and have no subscribers. */
export class VersionRecorder {
  /** When the oldest version passes the retention. 0 if there is none. */
  nextDeadline: ClusterTimeMs = 0;
  /** The versions take more than their room, so further entries must follow. */
  isOverfull = false;
  readonly #tx: MachineTransaction;
  readonly #begin: () => void;
  /** Both are parsed again when the text of their option has changed. */
  #tracked: { readonly text: string; readonly keyspaces: TrackedKeyspaces } | undefined;
  #periods: { readonly text: string; readonly openRestore: Moment | undefined } | undefined;

  /** `begin` begins a transaction without origin or budget. */
  constructor(tx: MachineTransaction, begin: () => void) {
    this.#tx = tx;
    this.#begin = begin;
  }

  /** Call it after each transaction that has taken a revision. */
  committed({ origin, events }: AppliedTransaction, author = EMPTY_BYTES): void {
    const tx = this.#tx;
    const text = tx.option(TRACKED);
    if (text === TRACKED.default || tx.featureLevel < SINCE.storedChanges) return;
    if (this.#tracked?.text !== text)
      this.#tracked = { text, keyspaces: trackedKeyspaces(tx, tx.store.settingReaders) };
    const differences = differencesOf(tx, this.#tracked.keyspaces, events);
    if (differences.length === 0) return;
    this.#begin();
    const shared = { author: toByteString(author) };
    let added = 0;
    for (const [index, { keyspace, key, sides }] of differences.entries()) {
      const kind = sides === undefined ? 'bulk' : 'change';
      added += addVersion(tx, keyspace, origin, {
        ...shared,
        kind,
        key,
        index,
        sides: sides ?? '',
      });
    }
    this.#makeRoom(added + STEP_BYTES);
    tx.commit();
  }

  finishEntry(): void {
    const tx = this.#tx;
    const text = tx.option(PERIODS);
    if (this.#periods?.text !== text)
      this.#periods = { text, openRestore: openRestoreOf(periodsOf(tx)) };
    if (tx.wall > (this.#periods.openRestore?.at ?? Number.POSITIVE_INFINITY)) {
      this.#begin();
      endRestore(tx);
      tx.commit();
    }
    if (tx.size(VERSIONS) === 0 && this.nextDeadline === 0) return;
    this.measure();
    if (!this.isOverfull && (this.nextDeadline === 0 || tx.time < this.nextDeadline)) return;
    this.#begin();
    this.#dropAged();
    this.#makeRoom(STEP_BYTES);
    tx.commit();
    this.measure();
  }

  /** Updates the public fields. Call it after a load. */
  measure(): void {
    const tx = this.#tx;
    this.nextDeadline = 0;
    tx.range(VERSIONS, '', undefined, (_, { value }) => {
      this.nextDeadline = this.#deadlineOf(value);
      return false;
    });
    this.isOverfull = versionIndex(tx).bytes > roomOf(tx);
  }

  #deadlineOf({ time }: Version): ClusterTimeMs {
    return time + this.#tx.option(RETENTION) * DAY_MS;
  }

  #dropAged(): void {
    const tx = this.#tx;
    const aged: Version[] = [];
    let bytes = 0;
    tx.range(VERSIONS, '', undefined, (_, { value }) => {
      if (bytes >= STEP_BYTES || this.#deadlineOf(value) > tx.time) return false;
      bytes += versionBytes(value);
      aged.push(value);
      return true;
    });
    if (aged.length === 0) return;
    for (const { revision, index } of aged) tx.delete(VERSIONS, versionId(revision, index));
    noteAged(tx, { revision: aged.at(-1)!.revision, at: Math.max(...aged.map(({ at }) => at)) });
  }

  #makeRoom(bytesMax: number): void {
    const tx = this.#tx;
    const versions = versionIndex(tx);
    const target = Math.max(roomOf(tx), versions.bytes - bytesMax);
    while (versions.bytes > target) {
      const version = versions.mostDispensable();
      const { keyspace, key: name, revision, index, at } = version;
      tx.delete(VERSIONS, versionId(revision, index));
      const scope = { keyspace, name, isPrefix: isOfPrefix(version) };
      noteGap(tx, Cause.Crowded, scope, { revision, at });
    }
  }
}

// The prefixes whose changes are recorded. The list is an option that no extension declares,
// because each prefix has the revision of its addition.
import {
  BinaryWriter,
  type ByteString,
  ProcedureFamily,
  type Revision,
  SINCE,
  type WallTimeMs,
  writeCommandHead,
} from '@lockstep/model';
import type { AppliedTransaction, ClusterOption, Procedure, StateReader } from '../contract.ts';

const TRACK = ProcedureFamily.System + 18;
export const TRACKED_MAX = 256;
/** Shorter than the part of a long key that the journal keeps. */
export const PREFIX_BYTES_MAX = 1024;

export const TRACKED: ClusterOption<string> = {
  name: 'changes/tracked',
  default: '[]',
  doc: 'The tracked prefixes, as JSON.',
};

export interface Tracked {
  readonly keyspace: number;
  readonly prefix: ByteString;
  /** Changes after this revision are recorded. */
  readonly revision: Revision;
  readonly at: WallTimeMs;
}

interface Track extends Pick<Tracked, 'keyspace' | 'prefix'> {
  readonly removes: boolean;
}

const CHANGED = Symbol('tracked prefixes');

export const changesTracking = ({ revision, events }: AppliedTransaction): boolean =>
  revision === 0 && events.some((event) => 'payload' in event && event.payload === CHANGED);

/** Oldest first. */
export const trackedOf = (state: StateReader): Tracked[] => JSON.parse(state.option(TRACKED));

export function encodeTrack({ keyspace, prefix, removes }: Track): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(64), TRACK, 1);
  return writer
    .u16(keyspace)
    .byteString(prefix)
    .u8(removes ? 1 : 0)
    .take();
}

export const trackProcedure: Procedure<Track, 'changed' | 'unchanged' | 'full'> = {
  id: TRACK,
  version: 1,
  name: 'system.track',
  since: SINCE.trackedPrefixes,
  readOnly: false,
  decode: (reader) => ({
    keyspace: reader.u16(),
    prefix: reader.byteString(),
    removes: reader.u8() === 1,
  }),
  run(tx, { keyspace, prefix, removes }) {
    const all = trackedOf(tx);
    const at = all.findIndex((one) => one.keyspace === keyspace && one.prefix === prefix);
    if (removes === (at === -1)) return 'unchanged';
    if (removes) all.splice(at, 1);
    else if (all.length >= TRACKED_MAX) return 'full';
    else all.push({ keyspace, prefix, revision: tx.revision, at: tx.wall });
    tx.setOption(TRACKED, JSON.stringify(all));
    tx.emit('system', CHANGED);
    return 'changed';
  },
};

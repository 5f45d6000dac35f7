export {
  annotated,
  annotationOf,
  HAS_ANNOTATION,
  isAnnotated,
  readAnnotation,
} from './annotation.ts';
export * from './binary.ts';
export { bisect } from './bisect.ts';
export { setBounded } from './bounded-map.ts';
export { asBuffer, BufferView } from './buffer-view.ts';
export * from './bytes.ts';
export * from './command.ts';
export { costlyInvariants } from './costly-invariants.ts';
export * from './crc32c.ts';
export * from './entry.ts';
export * from './errors.ts';
export { every } from './every.ts';
export { FEATURE_LEVEL, FEATURE_LEVEL_FLOOR, FEATURE_LEVEL_OLDEST, SINCE } from './features.ts';
export { formatBytes } from './format-bytes.ts';
export { millisecondsOf, parseGoDuration } from './go-duration.ts';
export * from './ids.ts';
export * from './invariant.ts';
export * from './json-pieces.ts';
export type { Arrival } from './late/arrival.ts';
export { countLate, LATE_OUTCOMES, type LateOutcome, lateOutcomes } from './late/outcomes.ts';
export * from './late/rules.ts';
export { judgedState, storedState } from './late/stored-state.ts';
export * from './late/time-limits.ts';
export * from './lease.ts';
export * from './limits.ts';
export { NONE, withItem, withoutFirst } from './lists.ts';
export * from './name-map.ts';
export * from './ports.ts';
export * from './printable.ts';
export * from './probe.ts';
export { Queue } from './queue.ts';
export { quotedKey } from './quoted-key.ts';
export * from './sliced.ts';
export { uncompressSnappy } from './snappy.ts';
export { unmappedIp } from './unmapped-ip.ts';
export {
  changesMs,
  countWork,
  noteProgress,
  takeWork,
  WORK,
  watchOtherWork,
  watchWork,
  withoutCounting,
} from './work-meter.ts';

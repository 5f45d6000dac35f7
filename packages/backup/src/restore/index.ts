export { Archive } from './archive.ts';
export { HeldBytes } from './held-bytes.ts';
export { piecesFor, replay, UnreachableError, type WithScratch } from './replay.ts';
export { type Resolved, resolvePoint, type Wanted } from './resolve.ts';
export {
  describeGap,
  describePoint,
  formatTime,
  type Gap,
  gapsOf,
  type Piece,
  type Point,
  type Range,
  rangesOf,
  type Timeline,
} from './timeline.ts';
export { verifyTimeline } from './verify.ts';

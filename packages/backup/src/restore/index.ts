export { Archive } from './archive.ts';
export { HeldBytes } from './held-bytes.ts';
export { piecesFor, replay, type WithScratch } from './replay.ts';
export { resolvePoint, type Wanted } from './resolve.ts';
export {
  describeGap,
  describePoint,
  formatTime,
  gapsOf,
  type Piece,
  type Point,
  rangesOf,
  type Timeline,
} from './timeline.ts';
export { verifyTimeline } from './verify.ts';

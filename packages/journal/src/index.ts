export { directoryFiles, type JournalFiles, memoryFiles } from './files.ts';
export { BEGINNING, commonGaps, type Point, type Span } from './gaps.ts';
export { Journal } from './journal.ts';
export {
  BLANK,
  type Cursor,
  hashOf,
  holdIdOf,
  isContent,
  isEnd,
  isLoss,
  type JournalRecord,
  Kind,
  NAME_LENGTH_MAX,
  storedName,
  storedValue,
  TEXT_LENGTH_MAX,
} from './record.ts';
export { type SegmentIndex, Topic } from './segment-index.ts';
export { within } from './within.ts';

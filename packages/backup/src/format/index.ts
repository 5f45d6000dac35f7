export * from './log-content.ts';
export * from './names.ts';
export { type Cipher, checkPiece, decodePiece, encodePiece, readSummary } from './piece.ts';
export { type Deletion, digestOf, type Summary } from './summary.ts';

export * from './log-content.ts';
export * from './names.ts';
export * from './piece.ts';
export { type Deletion, digestOf, type Summary } from './summary.ts';

export * from './log-content.ts';
export * from './names.ts';
export * from './piece.ts';
export type { Deletion, Summary } from './summary.ts';

import type { Difference } from './verdict.ts';

export const DIFFERENCES: readonly Difference[] = [];

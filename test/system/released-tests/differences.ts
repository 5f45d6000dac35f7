import { CLIENT_DIFFERENCES } from './client-differences.ts';
import type { Difference } from './verdict.ts';

export const DIFFERENCES: readonly Difference[] = [...CLIENT_DIFFERENCES];

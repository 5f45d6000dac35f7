// Former names of exports.
import type { HolderOrWaiter } from './api.ts';

/** @deprecated Use `HolderOrWaiter`. */
export type Contender = HolderOrWaiter;

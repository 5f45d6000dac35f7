// How large one command or MULTI may be. Apply reads `budgets` and `valueBytesMax`, so a change to
// those needs a feature level.
import { LIMITS, SINCE } from '@lockstep/model';
import type { StateReader } from '@lockstep/state-machine';
import { memoryLimitOf } from '@lockstep/state-machine';
import { NAMES_MAX } from '../wire/errors.ts';

export interface RequestLimits {
  /** The multiple of `transaction-steps` that its plain commands may spend together. */
  readonly budgets: number;
  readonly bytes: number;
  /** The arguments of one command. */
  readonly words: number;
  readonly queuedCommands: number;
  /** The arguments of all commands in a MULTI. */
  readonly queuedWords: number;
}

const MIB = 1024 * 1024;

/** The most that any transaction gets, whether for its plain commands or as a script's credit. */
export const BUDGETS_MAX = 64;
/** One tenant must not stall the others for seconds. */
export const TENANT_BUDGETS_MAX = 8;
/** One budget writes 10,000 elements. They take about this much memory until they are committed. */
const MEMORY_PER_BUDGET = 8 * MIB;

/** The limits below `SINCE.largeRequests`, and the least that a request gets from there on. */
export const BASIC_LIMITS: RequestLimits = {
  budgets: 1,
  bytes: LIMITS.commandBytesMaxRedis,
  words: NAMES_MAX,
  queuedCommands: 10_000,
  queuedWords: 2 * NAMES_MAX,
};

/** They admit 16 MiB of values, 100,000 pairs in MSET, and 100,000 commands of ten words. */
export const FULL_LIMITS: RequestLimits = {
  budgets: BUDGETS_MAX,
  bytes: 20 * MIB,
  words: 210_000,
  queuedCommands: 110_000,
  queuedWords: 1_000_000,
};

/** Sizes follow the budgets, so that a request is refused before the log rather than undone. */
function limitsFor(budgets: number): RequestLimits {
  const scaled = (name: keyof RequestLimits, budgetsForAll: number): number => {
    const share = Math.min(1, budgets / budgetsForAll);
    return Math.max(BASIC_LIMITS[name], Math.floor(share * FULL_LIMITS[name]));
  };
  return {
    budgets: Math.max(1, budgets),
    bytes: scaled('bytes', 16),
    words: scaled('words', 32),
    queuedCommands: scaled('queuedCommands', 32),
    queuedWords: scaled('queuedWords', 32),
  };
}

const BY_BUDGETS: readonly RequestLimits[] = Array.from({ length: BUDGETS_MAX + 1 }, (_, budgets) =>
  limitsFor(budgets),
);

/** Every member applies each request, so the smallest one's memory lowers the limits for all. */
export function requestLimits(state: StateReader, isTenant = false): RequestLimits {
  if (state.featureLevel < SINCE.largeRequests) return BASIC_LIMITS;
  const affordable = Math.floor(memoryLimitOf(state) / MEMORY_PER_BUDGET);
  return BY_BUDGETS[Math.min(affordable, isTenant ? TENANT_BUDGETS_MAX : BUDGETS_MAX)]!;
}

/** A string can grow as long as one request could make it. */
export const valueBytesMax = (state: StateReader): number => requestLimits(state).bytes;

/**
 * The largest part of a command. Each is copied several times, and the allocator keeps much of what
 * large copies took, so a cluster with a small member sends small parts.
 */
export const partBytesMax = (state: StateReader): number =>
  requestLimits(state).bytes < FULL_LIMITS.bytes ? MIB : Number.POSITIVE_INFINITY;

/** The memory that all connections' large requests may take. See request-memory.ts. */
export interface RequestMemoryLimits {
  /** Above this, a member reads them in turn. */
  readonly sharedBytes: number;
  /** Above this, it also closes a connection that stalls in its turn. */
  readonly bytesMax: number;
}

export function requestMemoryLimits(state: StateReader): RequestMemoryLimits {
  const { bytes } = requestLimits(state);
  const bytesMax = 4 * bytes;
  // A request is copied several times while it is served. A small member has room for only one.
  return { sharedBytes: bytes < FULL_LIMITS.bytes ? bytesMax / 4 : bytesMax, bytesMax };
}

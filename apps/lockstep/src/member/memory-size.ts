import { totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import { resourceLimits } from 'node:worker_threads';
import { cgroupMemoryBytes } from './cgroup-memory.ts';

export const MIB = 1024 * 1024;

/** The rest is for what lies outside the heap: log entries, LevelDB, sockets, the page cache. */
const HEAP_SHARE = 6 / 7;
/** The heap's share in a small container. */
const HEAP_SHARE_MIN = 0.5;
/** The memory that a heap above the minimum share must leave outside it. */
const OUTSIDE_HEAP_BYTES = 256 * MIB;
/** Code, connections and requests in flight. */
const HEAP_WITHOUT_DATA_BYTES = 40 * MIB;
/** A member that installs a snapshot holds its old and its new state at once. */
const DATA_SHARE = 0.4;
const SMALL_HEAP_BYTES = 1024 * MIB;
const DATA_BYTES_MIN = 2 * MIB;
/** V8 reports one limit for both generations; by default the young one takes under a tenth. */
const OLD_GENERATION_SHARE = 0.9;

export interface MemoryFacts {
  /** The memory of the container or the machine. */
  readonly totalBytes: number;
  /** V8's limit for long-lived objects. */
  readonly heapBytes: number;
  /** The operator set the heap size with a Node option. */
  readonly isExplicit: boolean;
}

export function readMemoryFacts(): MemoryFacts {
  // Without a cgroup limit this is 0 or 2^64.
  const totalBytes = Math.min(
    totalmem(),
    process.constrainedMemory() || totalmem(),
    cgroupMemoryBytes(),
  );
  const options = `${process.env.NODE_OPTIONS ?? ''} ${process.execArgv.join(' ')}`;
  const mebibytes = oldSpaceOption(options) ?? resourceLimits.maxOldGenerationSizeMb;
  const reported = getHeapStatistics().heap_size_limit;
  return {
    totalBytes,
    heapBytes: mebibytes ? Math.min(mebibytes * MIB, reported) : reported * OLD_GENERATION_SHARE,
    isExplicit: isOperatorsHeap(options, totalBytes),
  };
}

/** Whether the options set a heap size other than the one that `launchMember` passes on. */
export function isOperatorsHeap(options: string, totalBytes: number): boolean {
  const launched = Math.floor(heapRoomBytes(totalBytes, HEAP_SHARE) / MIB);
  const isSet = /--max[-_](old[-_]space|heap)[-_]size/.test(options);
  return isSet && oldSpaceOption(options) !== launched;
}

/** The MiB of the last --max-old-space-size, which is the one that V8 uses. */
export function oldSpaceOption(options: string): number | undefined {
  const last = [...options.matchAll(/--max[-_]old[-_]space[-_]size[= ]"?(\d+)/g)].at(-1);
  return last === undefined ? undefined : Number(last[1]);
}

/**
 * The heap size to restart a member with; undefined if the present one is large enough. By default
 * Node uses half of the memory, but never more than 2 or 4 GiB.
 */
export function largerHeapBytes(facts: MemoryFacts): number | undefined {
  const wanted = heapRoomBytes(facts.totalBytes, HEAP_SHARE);
  return !facts.isExplicit && wanted > 1.25 * facts.heapBytes ? wanted : undefined;
}

/**
 * After it has freed one large block, glibc keeps blocks of that size, in each thread's arena. With
 * values of 10 MB that adds up to 200 MiB, which a small member lacks. Fixed thresholds make glibc
 * return them. Undefined if the member is large, or the environment has a threshold or had them.
 */
export function allocatorVariables(
  { totalBytes, heapBytes }: MemoryFacts,
  env: NodeJS.ProcessEnv,
  platform: string = process.platform,
): NodeJS.ProcessEnv | undefined {
  const isSmall = Math.min(totalBytes / 2, heapBytes) <= SMALL_HEAP_BYTES;
  const isSet = env.MALLOC_MMAP_THRESHOLD_ !== undefined || env._LOCKSTEP_ALLOCATOR !== undefined;
  if (!isSmall || platform !== 'linux' || isSet) return undefined;
  return {
    // glibc may remove its own variables from a Node.js that has file capabilities.
    _LOCKSTEP_ALLOCATOR: '1',
    MALLOC_MMAP_THRESHOLD_: `${MIB}`,
    MALLOC_TRIM_THRESHOLD_: env.MALLOC_TRIM_THRESHOLD_ ?? `${4 * MIB}`,
  };
}

function heapRoomBytes(totalBytes: number, share: number): number {
  const room = Math.min(totalBytes * share, totalBytes - OUTSIDE_HEAP_BYTES);
  return Math.max(totalBytes * HEAP_SHARE_MIN, room);
}

/** How much state, by the state machine's estimate, a member can hold safely. */
export function dataLimitBytes(facts: MemoryFacts): number {
  const { totalBytes, heapBytes, isExplicit } = facts;
  const available = heapRoomBytes(totalBytes, isExplicit ? 1 : HEAP_SHARE);
  const bytes = (Math.min(heapBytes, available) - HEAP_WITHOUT_DATA_BYTES) * DATA_SHARE;
  return Math.max(DATA_BYTES_MIN, Math.floor(bytes / MIB) * MIB);
}

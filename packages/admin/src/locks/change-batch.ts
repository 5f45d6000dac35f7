import { NameMap } from '@lockstep/model';
import type { Lock, LockEvent, LockId, StreamMessage } from '../api.ts';
import type { LockMonitor } from './lock-monitor.ts';
import type { LockFilter } from './lock-query.ts';

/** A message ends at this many entries or rows, or when names and owners reach the second limit. */
export const MESSAGE_ITEMS_MAX = 1000;
export const MESSAGE_CHARACTERS_MAX = 256 * 1024;

export interface ChangeBatch {
  readonly message: Buffer;
  /** The first ring entry that is not in it. */
  readonly next: number;
}

export const encode = (message: StreamMessage): Buffer => Buffer.from(JSON.stringify(message));

/** The `changes` message that starts at a ring entry. Its rows show the current state. */
export function changeBatch(
  monitor: LockMonitor,
  from: number,
  { prefix, all, tenant }: LockFilter,
  clusterMs: number,
): ChangeBatch {
  const { recent } = monitor.log;
  const locks: Lock[] = [];
  const removed: LockId[] = [];
  const events: LockEvent[] = [];
  const seen = monitor.sources.map(() => new NameMap<true>());
  let next = from;
  let characters = 0;
  for (; next < recent.end; next++) {
    const load = Math.max((next - from) / MESSAGE_ITEMS_MAX, characters / MESSAGE_CHARACTERS_MAX);
    // Ending inside a revision makes a resumed stream repeat events, so only a huge one is split.
    if (load >= 2 || (load >= 1 && recent.positionOf(next - 1) < recent.positionOf(next))) break;
    const entry = recent.entry(next);
    const { key } = entry;
    const source = monitor.sources[entry.source]!;
    characters += key.length + entry.owner.length;
    const name = source.nameOf(key);
    if (
      !monitor.tenants.hasPrefix(tenant, source, name, prefix) ||
      !monitor.tenants.shows(tenant, source, key)
    )
      continue;
    const event = source.event(entry);
    if (event !== undefined) events.push(event);
    if (seen[entry.source]!.has(key)) continue;
    seen[entry.source]!.set(key, true);
    const lock = source.lock(key, clusterMs, all);
    if (lock === undefined) removed.push({ protocol: source.protocol, name });
    else locks.push(lock);
  }
  const revision =
    next === recent.end ? monitor.replica.state.revision : Math.ceil(recent.positionOf(next)) - 1;
  return { message: encode({ type: 'changes', revision, locks, removed, events }), next };
}

import type { Event } from '../../gen/kv.ts';

/** The approximate size of an event in a response. */
export function eventBytes(event: Event): number {
  const { kv, prevKv } = event;
  let size = 64 + kv!.key.length + kv!.value.length;
  if (prevKv !== undefined) size += 32 + prevKv.key.length + prevKv.value.length;
  return size;
}

/** Splits events into parts of at most `bytesMax`, with at least one event in each. */
export function fragments(events: Event[], bytesMax: number): Event[][] {
  const parts: Event[][] = [];
  let part: Event[] = [];
  let size = 0;
  for (const event of events) {
    const bytes = eventBytes(event);
    if (part.length > 0 && size + bytes > bytesMax) {
      parts.push(part);
      part = [];
      size = 0;
    }
    part.push(event);
    size += bytes;
  }
  parts.push(part);
  return parts;
}

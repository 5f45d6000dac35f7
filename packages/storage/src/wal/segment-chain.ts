import type { SegmentHeader } from './segment-header.ts';

export interface SegmentFile {
  readonly segment: number;
  readonly name: string;
  readonly header: SegmentHeader;
  readonly headerCrc: number;
}

/**
 * The newest segment up to `last` that has a valid header, and its predecessors as the headers name
 * them. Segments that the chain skips were abandoned after damage.
 */
export function liveChain(files: readonly SegmentFile[], last: number): SegmentFile[] {
  const bySegment = new Map(files.map((file) => [file.segment, file]));
  const newest = Math.max(0, ...files.map((file) => file.segment).filter((n) => n <= last));
  const chain: SegmentFile[] = [];
  for (let file = bySegment.get(newest); file !== undefined;) {
    chain.unshift(file);
    const { previous } = file.header;
    // A predecessor must have a lower number, or the chain could loop.
    file = previous.segment < file.segment ? bySegment.get(previous.segment) : undefined;
  }
  return chain;
}

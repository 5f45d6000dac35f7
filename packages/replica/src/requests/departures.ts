// Only a command's origin knows whether its caller still waits, so it reports that to the leader.

import type { CallerState } from '@lockstep/model';
import {
  BinaryFormatError,
  BinaryReader,
  BinaryWriter,
  type Incarnation,
  type Sequence,
} from '@lockstep/model';

/** The name of that gossip. */
export const DOUBTS = ':doubts';

/** Stands for a connection that is open, or whose commands do not depend on each other. */
export const NO_PIPELINE = 0;
/** Stands for a pipeline that has lost a command. */
export const BROKEN = Number.POSITIVE_INFINITY;

export interface Doubt {
  readonly state: CallerState;
  /** Its closed connection's first pending sequence, `BROKEN` or `NO_PIPELINE`. */
  readonly pipeline: number;
  /** The origin's commands below this sequence are earlier requests, so none is a retry. */
  readonly orderedBelow?: Sequence;
  /** An earlier command of its closed connection was skipped, because of a newer value. */
  readonly followsSkip?: boolean;
}

export const NO_DOUBT: Doubt = { state: 'waiting', pipeline: NO_PIPELINE };

/** All of a member's pending commands whose callers may have given up. */
export interface Departures {
  readonly incarnation: Incarnation;
  readonly doubted: ReadonlyMap<Sequence, Doubt>;
}

/** Whether two commands can share a run. */
export const isSameDoubt = (a: Doubt | undefined, b: Doubt | undefined): boolean =>
  a?.pipeline === b?.pipeline && a?.state === b?.state && a?.followsSkip === b?.followsSkip;

const STATES: readonly CallerState[] = ['doubted', 'departed', 'departed-in-fault'];

export function encodeDoubts({ incarnation, doubted }: Departures): Uint8Array {
  const writer = new BinaryWriter(8 + 24 * doubted.size).varint(incarnation);
  for (const [sequence, { state, pipeline, orderedBelow = 0, followsSkip }] of doubted) {
    writer.varint(sequence).u8(STATES.indexOf(state)).f64(pipeline).varint(orderedBelow);
    writer.u8(followsSkip ? 1 : 0);
  }
  return writer.take();
}

export function decodeDoubts(payload: Uint8Array): Departures {
  const reader = new BinaryReader(payload);
  const incarnation = reader.varint();
  const doubted = new Map<Sequence, Doubt>();
  while (reader.remaining > 0) {
    const sequence = reader.varint();
    const state = STATES[reader.u8()];
    if (state === undefined) throw new BinaryFormatError('the state of a caller is unknown');
    const pipeline = reader.f64();
    const orderedBelow = reader.varint();
    const flags = reader.u8();
    if (flags > 1) throw new BinaryFormatError('the flags of a doubt are unknown');
    doubted.set(sequence, { state, pipeline, orderedBelow, followsSkip: flags === 1 });
  }
  return { incarnation, doubted };
}

// Only a command's origin knows whether its caller still waits, so it reports that to the leader.
import { BinaryReader, BinaryWriter, type Incarnation, type Sequence } from '@lockstep/model';
import type { CallerState } from '@lockstep/model/internal';

/** The name of that gossip. */
export const DEPARTURES = ':departures';

/** Stands for a connection that is open, or whose commands do not depend on each other. */
export const NO_PIPELINE = 0;
/** Stands for a pipeline that has lost a command. */
export const BROKEN = Number.POSITIVE_INFINITY;

export interface Doubt {
  readonly state: CallerState;
  /** Its closed connection's first pending sequence, `BROKEN` or `NO_PIPELINE`. */
  readonly pipeline: number;
}

export const NO_DOUBT: Doubt = { state: 'waiting', pipeline: NO_PIPELINE };

/** All of a member's pending commands whose callers may have given up. */
export interface Departures {
  readonly incarnation: Incarnation;
  readonly doubted: ReadonlyMap<Sequence, Doubt>;
}

export const isSameDoubt = (a: Doubt | undefined, b: Doubt | undefined): boolean =>
  a?.pipeline === b?.pipeline && a?.state === b?.state;

// A report is a list of 64-bit floats, and the first is the incarnation. Release 0.7.0 knows only
// the state `departed-in-fault`, and takes each further number for the sequence of such a command.
// So whatever it must ignore is negative, and matches no sequence. A command has three numbers:
//
//   state               first       second             third
//   doubted             -sequence   hidden(pipeline)   hidden(0)
//   departed            -sequence   hidden(pipeline)   hidden(1)
//   departed-in-fault   sequence    hidden(pipeline)   hidden(0)

/** Turns 0, 1, 2 into -1, -2, -3, and back. */
const hidden = (number: number): number => -1 - number;

export function encodeDepartures({ incarnation, doubted }: Departures): Uint8Array {
  const writer = new BinaryWriter(8 + 24 * doubted.size).f64(incarnation);
  for (const [sequence, { state, pipeline }] of doubted) {
    writer.f64(state === 'departed-in-fault' ? sequence : -sequence);
    writer.f64(hidden(pipeline)).f64(hidden(state === 'departed' ? 1 : 0));
  }
  return writer.take();
}

export function decodeDepartures(payload: Uint8Array): Departures {
  const reader = new BinaryReader(payload);
  const [incarnation = 0, ...numbers] = Array.from({ length: payload.length >> 3 }, () =>
    reader.f64(),
  );
  const hasOnlySequences = numbers.every((number) => number > 0);
  return { incarnation, doubted: hasOnlySequences ? fromSequences(numbers) : fromTriples(numbers) };
}

/** As 0.7.0 sends it. */
const fromSequences = (sequences: readonly Sequence[]): Departures['doubted'] =>
  new Map(sequences.map((one) => [one, { state: 'departed-in-fault', pipeline: NO_PIPELINE }]));

function fromTriples(numbers: readonly number[]): Departures['doubted'] {
  const doubted = new Map<Sequence, Doubt>();
  for (let at = 0; at + 3 <= numbers.length; at += 3) {
    const [first, second, third] = [numbers[at]!, numbers[at + 1]!, numbers[at + 2]!];
    let state: CallerState = first > 0 ? 'departed-in-fault' : 'doubted';
    if (hidden(third) > 0) state = 'departed';
    doubted.set(Math.abs(first), { state, pipeline: hidden(second) });
  }
  return doubted;
}

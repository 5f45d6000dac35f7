// The report of departures.ts, as members send it below feature level 9.

import type { CallerState } from '@lockstep/model';
import { BinaryReader, BinaryWriter, type Sequence } from '@lockstep/model';
import { type Departures, type Doubt, NO_PIPELINE } from './departures.ts';

/** The name of that gossip. */
export const DEPARTURES = ':departures';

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

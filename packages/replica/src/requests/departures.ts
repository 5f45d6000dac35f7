// A command can be on its way for long, so its member tells the leader when its caller has gone.
import { BinaryReader, BinaryWriter, type Incarnation, type Sequence } from '@lockstep/model';

/** The name of that gossip. Older releases ignore it. */
export const DEPARTURES = ':departures';

/** All of a member's pending commands that are late, and whose callers have gone. */
export interface Departures {
  readonly incarnation: Incarnation;
  readonly sequences: ReadonlySet<Sequence>;
}

export function encodeDepartures({ incarnation, sequences }: Departures): Uint8Array {
  const writer = new BinaryWriter(8 + 8 * sequences.size).f64(incarnation);
  for (const sequence of sequences) writer.f64(sequence);
  return writer.take();
}

export function decodeDepartures(payload: Uint8Array): Departures {
  const reader = new BinaryReader(payload);
  const [incarnation = 0, ...sequences] = Array.from({ length: payload.length >> 3 }, () =>
    reader.f64(),
  );
  return { incarnation, sequences: new Set(sequences) };
}

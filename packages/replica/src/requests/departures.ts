// Only a command's member knows whether its caller still waits, so it tells the leader.
import { BinaryReader, BinaryWriter, type Incarnation, type Sequence } from '@lockstep/model';

/** The name of that gossip. */
export const DEPARTURES = ':departures';

/** Stands for a pipeline that has lost a command. */
export const BROKEN = Number.POSITIVE_INFINITY;

/** All of a member's pending commands whose callers may have given up. */
export interface Departures {
  readonly incarnation: Incarnation;
  /** Each with its closed connection's first pending sequence, with `BROKEN`, or else with 0. */
  readonly doubted: ReadonlyMap<Sequence, number>;
  /** Those that are late, and whose callers are known to have gone. */
  readonly departed: ReadonlySet<Sequence>;
}

/** `doubted` comes last and is negated, so that 0.7.0 reads only `departed`. */
export function encodeDepartures({ incarnation, departed, doubted }: Departures): Uint8Array {
  const writer = new BinaryWriter(8 + 24 * doubted.size).f64(incarnation);
  for (const sequence of departed) writer.f64(sequence);
  for (const [sequence, pipeline] of doubted) writer.f64(-sequence).f64(-pipeline);
  return writer.take();
}

export function decodeDepartures(payload: Uint8Array): Departures {
  const reader = new BinaryReader(payload);
  const next = (): number => (reader.remaining >= 8 ? reader.f64() : 0);
  const [incarnation, departed, doubted] = [next(), new Set<Sequence>(), new Map()];
  for (let sequence = next(); sequence !== 0; sequence = next()) {
    if (sequence > 0) departed.add(sequence);
    doubted.set(Math.abs(sequence), sequence > 0 ? 0 : -next());
  }
  return { incarnation, departed, doubted };
}

// Only a command's member knows whether its caller still waits, so it tells the leader.
import { BinaryReader, BinaryWriter, type Incarnation, type Sequence } from '@lockstep/model';

/** The name of that gossip. */
export const DEPARTURES = ':departures';

/** Stands for a pipeline that has lost a command. */
export const BROKEN = Number.POSITIVE_INFINITY;

export interface Doubt {
  /** Its closed connection's first pending sequence, `BROKEN`, or else 0. */
  readonly pipeline: number;
  /** It is late, and its caller is known to have gone. */
  readonly hasDeparted: boolean;
  /** It has departed, but has only waited behind other requests in a healthy member. */
  readonly mayTake: boolean;
}

/** All of a member's pending commands whose callers may have given up. */
export interface Departures {
  readonly incarnation: Incarnation;
  readonly doubted: ReadonlyMap<Sequence, Doubt>;
}

export const isSameDoubt = (a: Doubt | undefined, b: Doubt | undefined): boolean =>
  a?.pipeline === b?.pipeline && a?.hasDeparted === b?.hasDeparted && a?.mayTake === b?.mayTake;

/** 0.7.0 sends and reads only the positive sequences. */
export function encodeDepartures({ incarnation, doubted }: Departures): Uint8Array {
  const writer = new BinaryWriter(8 + 24 * doubted.size).f64(incarnation);
  for (const [sequence, { pipeline, hasDeparted, mayTake }] of doubted) {
    writer.f64(hasDeparted && !mayTake ? sequence : -sequence);
    writer.f64(-1 - pipeline).f64(-1 - Number(mayTake));
  }
  return writer.take();
}

export function decodeDepartures(payload: Uint8Array): Departures {
  const reader = new BinaryReader(payload);
  const numbers = Array.from({ length: payload.length >> 3 }, () => reader.f64());
  const doubted = new Map<Sequence, Doubt>();
  const width = numbers[2]! < 0 ? 3 : 1;
  for (let at = 1; at + width <= numbers.length; at += width) {
    const [sequence = 0, pipeline = -1, flag = -1] = numbers.slice(at, at + width);
    const mayTake = flag < -1;
    doubted.set(Math.abs(sequence), {
      pipeline: -1 - pipeline,
      hasDeparted: sequence > 0 || mayTake,
      mayTake,
    });
  }
  return { incarnation: numbers[0] ?? 0, doubted };
}

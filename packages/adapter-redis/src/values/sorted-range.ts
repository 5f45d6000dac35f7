import type { ByteString } from '@lockstep/model';
import type { ScoreOrder } from '../state/score-order.ts';
import type { Element } from '../state/value.ts';
import { CommandError } from '../wire/errors.ts';
import { parseFloatStrict } from '../wire/float.ts';
import { clampInteger, requireInteger } from '../wire/integer.ts';

/** A part of a sorted set by rank: from ≤ rank < to. */
export interface Ranks {
  readonly from: number;
  readonly to: number;
}

/** Finds the ranks that a command's range arguments select. */
export type SortedRange = (order: ScoreOrder) => Ranks;

type Precedes = (element: Element) => boolean;

const between =
  (belowMin: Precedes, notAboveMax: Precedes): SortedRange =>
  (order) => {
    const from = order.rank(belowMin);
    return { from, to: Math.max(from, order.rank(notAboveMax)) };
  };

/** Parses bounds such as `1`, `(1` or `-inf`. Throws Redis's error for others. */
export function scoreRange(min: ByteString, max: ByteString): SortedRange {
  const [low, high] = [min, max].map((text) => {
    const isOpen = text.startsWith('(');
    const score = parseFloatStrict(isOpen ? text.slice(1) : text);
    if (score === undefined) throw new CommandError('ERR min or max is not a float');
    return { isOpen, score };
  }) as [{ isOpen: boolean; score: number }, { isOpen: boolean; score: number }];
  return between(
    ({ value }) => (value as number) < low.score || (low.isOpen && value === low.score),
    ({ value }) => (value as number) < high.score || (!high.isOpen && value === high.score),
  );
}

/** Parses bounds such as `[a`, `(a`, `-` or `+`. Meaningful only if all scores are equal. */
export function nameRange(min: ByteString, max: ByteString): SortedRange {
  const [low, high] = [nameBound(min), nameBound(max)];
  return between(
    ({ name }) => low.side > 0 || (low.side === 0 && (name < low.name || isAt(low, name))),
    ({ name }) =>
      high.side > 0 ||
      (high.side === 0 && (name < high.name || (name === high.name && !high.isOpen))),
  );
}

interface NameBound {
  readonly name: ByteString;
  readonly isOpen: boolean;
  /** -1 is before all names, 1 is after them. */
  readonly side: -1 | 0 | 1;
}

const isAt = (bound: NameBound, name: ByteString) => bound.isOpen && name === bound.name;

function nameBound(text: ByteString): NameBound {
  if (text === '-') return { name: '', isOpen: false, side: -1 };
  if (text === '+') return { name: '', isOpen: false, side: 1 };
  if (!text.startsWith('[') && !text.startsWith('(')) {
    throw new CommandError('ERR min or max not valid string range item');
  }
  return { name: text.slice(1), isOpen: text.startsWith('('), side: 0 };
}

/** Indexes, from the end when negative; `reverse` counts from the highest score. */
export function rankRange(start: ByteString, end: ByteString, reverse: boolean): SortedRange {
  const [first, last] = [start, end].map((text) => clampInteger(requireInteger(text))) as [
    number,
    number,
  ];
  return ({ size }) => {
    const from = Math.max(0, first < 0 ? size + first : first);
    const to = Math.min(size, (last < 0 ? size + last : last) + 1);
    if (from >= to) return { from: 0, to: 0 };
    return reverse ? { from: size - to, to: size - from } : { from, to };
  };
}

import type { ByteString } from '@lockstep/model';
import { CommandError } from './errors.ts';

/** About 15 ms. */
const STEPS_MAX = 1_500_000;
/** Fixed steps per match. */
const ATTEMPT_STEPS = 8;

const STAR = 0x2a;
const ANY = 0x3f;
const CLASS = 0x5b;
const ESCAPE = 0x5c;
const END = -1;

/**
 * Redis's glob patterns (KEYS, SCAN MATCH, PSUBSCRIBE): `*`, `?`, `[a-c]`, `[^x]` and backslash
 * escapes. Matches bytes, and backtracks only to the last star. Clients control patterns and names,
 * so all matches of one operation share a Matcher and its step limit.
 */
export class Matcher {
  /** About one per character compared. */
  steps = 0;
  readonly #stepsMax: number;
  /** Called whenever a match is abandoned at the step limit. */
  readonly #spent: (() => void) | undefined;

  constructor(stepsMax = STEPS_MAX, spent?: () => void) {
    this.#spent = spent;
    this.#stepsMax = stepsMax;
  }

  /** Once true, nothing matches. */
  get isSpent(): boolean {
    return this.steps > this.#stepsMax;
  }

  /** The steps, converted to those of a transaction's budget. */
  get budgetSteps(): number {
    return this.steps >> 1;
  }

  matches(pattern: ByteString, text: ByteString): boolean {
    const stepsMax = this.#stepsMax;
    let steps = this.steps + ATTEMPT_STEPS;
    let p = 0;
    let t = 0;
    let starPattern = -1;
    let starText = 0;
    let fits = false;
    for (; steps <= stepsMax; steps++) {
      const code = p < pattern.length ? pattern.charCodeAt(p) : END;
      if (code === STAR && p + 1 < pattern.length) {
        starPattern = ++p;
        starText = t;
        continue;
      }
      if (code === STAR || t === text.length) {
        fits = code === STAR || code === END;
        break;
      }
      const next = code === END ? ~p : matchOne(pattern, p, code, text.charCodeAt(t));
      if (code === CLASS) steps += 2 * (Math.abs(next) - p);
      if (next >= 0) {
        p = next;
        t++;
        continue;
      }
      if (starPattern < 0) break;
      p = starPattern;
      t = nextStart(pattern[p]!, text, starText + 1);
      steps += 4 + ((t - starText) >> 5);
      starText = t;
    }
    this.steps = steps;
    if (steps > stepsMax) this.#spent?.();
    return fits;
  }
}

/** The most that one match can add to `budgetSteps`: each byte may restart the whole pattern. */
export function budgetStepsMax(pattern: ByteString, text: ByteString): number {
  return Math.min(STEPS_MAX, ATTEMPT_STEPS + (text.length + 1) * (3 * pattern.length + 6)) >> 1;
}

const PREFIX = /^(?:[^*?[\\]|\\.){0,256}/s;

/** Up to 256 bytes with which every match of the pattern begins. */
export function fixedPrefix(pattern: ByteString): ByteString {
  return PREFIX.exec(pattern)![0].replace(/\\(.)/gs, '$1');
}

/** The next position that can match after a star. `indexOf` finds a literal much faster. */
function nextStart(first: string, text: ByteString, from: number): number {
  if (first === '?' || first === '[' || first === '\\') return from;
  const found = text.indexOf(first, from);
  return found < 0 ? text.length : found;
}

/** Filters names outside a transaction's budget. Throws CommandError if that takes too long. */
export function globFilter(
  patterns: readonly ByteString[],
  names: readonly ByteString[],
): ByteString[] {
  const matcher = new Matcher();
  const found = names.filter((name) => patterns.some((one) => matcher.matches(one, name)));
  if (!matcher.isSpent) return found;
  throw new CommandError('ERR matching takes too long: use a simpler pattern');
}

/** The position after the pattern element at `p`, or its bitwise complement on a mismatch. */
function matchOne(pattern: ByteString, p: number, code: number, char: number): number {
  switch (code) {
    case ANY:
      return p + 1;
    case CLASS:
      return matchClass(pattern, p + 1, char);
    case ESCAPE: {
      const at = p + 1 < pattern.length ? p + 1 : p;
      return pattern.charCodeAt(at) === char ? at + 1 : ~(at + 1);
    }
    default:
      return code === char ? p + 1 : ~(p + 1);
  }
}

/** An unclosed class ends with the pattern, as in Redis. */
function matchClass(pattern: ByteString, start: number, char: number): number {
  let p = start;
  const inverted = pattern[p] === '^';
  if (inverted) p++;
  let matched = false;
  for (; p < pattern.length && pattern[p] !== ']'; p++) {
    if (pattern[p] === '\\' && p + 1 < pattern.length) {
      p++;
      if (pattern.charCodeAt(p) === char) matched = true;
    } else if (pattern[p + 1] === '-' && p + 2 < pattern.length) {
      const a = pattern.charCodeAt(p);
      const b = pattern.charCodeAt(p + 2);
      if (char >= Math.min(a, b) && char <= Math.max(a, b)) matched = true;
      p += 2;
    } else if (pattern.charCodeAt(p) === char) {
      matched = true;
    }
  }
  const end = Math.min(p + 1, pattern.length);
  return matched === inverted ? ~end : end;
}

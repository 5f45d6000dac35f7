import { type Held, type Operation, objectOf } from './operation.ts';
import { monotonicNs } from './recorder.ts';
import type { Verdict, Violation } from './verdict.ts';

/**
 * Checks what programs believed, whatever their library did on the wire. Holds of one lock never
 * overlap unless both are shared, and each known token exceeds that of the hold before.
 */
export function checkHolders(operations: readonly Operation[]): Verdict {
  const holds = operations.filter((one) => one.op === 'hold').sort((a, b) => a.call - b.call);
  const violations: Violation[] = [];
  for (const own of Map.groupBy(holds, objectOf).values()) {
    let open: Held[] = [];
    let before: Held | undefined;
    for (const hold of own) {
      open = open.filter((other) => other.return > hold.call);
      for (const other of open.filter(({ shared }) => !(shared && hold.shared))) {
        const why = `two holders of ${hold.key}: ${other.client} and ${hold.client}`;
        violations.push({ why, operations: [other, hold] });
      }
      open.push(hold);
      if (hold.token === undefined) continue;
      if (before !== undefined && hold.token <= before.token!) {
        const why = `token ${hold.token} of ${hold.key} came after ${before.token}`;
        violations.push({ why, operations: [before, hold] });
      }
      before = hold;
    }
  }
  return { check: 'holders', judged: holds.length, violations, undecided: [] };
}

type Holder = Pick<Held, 'client' | 'door' | 'key' | 'shared' | 'token'>;

/**
 * Collects holds on the clock of one process. A hold begins after its grant has arrived, and ends
 * before its release is sent. So a slow machine can hide an overlap, but cannot invent one.
 */
export class Holds {
  readonly #holds: { holder: Holder; from: number; until: number }[] = [];

  /** Returns what ends the hold. It ends by itself at `untilNs`, when its lease may be over. */
  begin(holder: Holder, untilNs = Number.POSITIVE_INFINITY): () => void {
    const hold = { holder, from: monotonicNs(), until: untilNs };
    if (hold.from < hold.until) this.#holds.push(hold);
    return () => {
      hold.until = Math.min(hold.until, monotonicNs());
    };
  }

  /** A hold that has not ended lasts until now. */
  operations(): Held[] {
    const now = monotonicNs();
    return this.#holds.map(({ holder, from, until }) => {
      return { ...holder, op: 'hold', outcome: 'ok', call: from, return: Math.min(until, now) };
    });
  }

  /** What is wrong with the holds so far, as lines. */
  violations(): string[] {
    return checkHolders(this.operations()).violations.map(({ why }) => why);
  }
}

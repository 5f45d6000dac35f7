// Files say which revisions they cover. Whatever no file covers is a gap, whatever its cause.

export interface Point {
  readonly revision: number;
  readonly at: number;
}

/** The revisions after `from`, up to and including `until`. */
export interface Span {
  readonly from: Point;
  readonly until: Point;
  /** One word: a gap's cause. For a covered span, the cause of a gap before it, if known. */
  readonly reason: string;
}

/** An empty store has revision 1. */
export const BEGINNING: Point = { revision: 1, at: 0 };

/** The gaps before and between covered spans, which are oldest first. */
export function gapsBetween(covered: readonly Span[]): Span[] {
  return covered.flatMap(({ from: until, reason }, at) => {
    const from = covered[at - 1]?.until ?? BEGINNING;
    if (until.revision === from.revision) return [];
    // After a restore, the revision may be lower than before.
    const revision = Math.min(from.revision, until.revision - 1);
    return {
      from: { ...from, revision },
      until,
      reason: at === 0 ? 'beginning' : reason || 'lost',
    };
  });
}

/** Joins each span to the one before it, if it continues that one. */
export function joined(spans: readonly Span[]): Span[] {
  const result: Span[] = [];
  for (const span of spans) {
    const last = result.at(-1);
    if (last?.until.revision !== span.from.revision) result.push(span);
    else result[result.length - 1] = { ...last, until: span.until };
  }
  return result;
}

/** What two members both lack, with the reasons of the first. */
export function commonGaps(own: readonly Span[], others: readonly Span[]): Span[] {
  const common: Span[] = [];
  for (const gap of own) {
    for (const other of others) {
      const from = other.from.revision > gap.from.revision ? other.from : gap.from;
      const until = other.until.revision < gap.until.revision ? other.until : gap.until;
      if (from.revision < until.revision) common.push({ from, until, reason: gap.reason });
    }
  }
  return common;
}

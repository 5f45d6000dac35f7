/** The known name that is closest to a mistyped one. */
export function nearest(name: string, known: readonly string[]): string {
  const far = known.map((one) => [distance(plain(name), plain(one)), one] as const);
  return far.reduce((best, one) => (one[0] < best[0] ? one : best))[1];
}

/** Like `nearest`, but undefined if no known name is close enough. */
export function suggestion(name: string, known: readonly string[]): string | undefined {
  if (known.length === 0) return undefined;
  const best = nearest(name, known);
  const isClose = distance(plain(name), plain(best)) <= Math.min(3, name.length / 4);
  return isClose ? best : undefined;
}

/** `data_dir`, `dataDir` and `data-dir` are the same name. */
const plain = (name: string): string => name.toLowerCase().replace(/[-_.\s]/g, '');

/** Levenshtein distance. */
function distance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, at) => at);
  for (const [i, letter] of [...a].entries()) {
    const next = [i + 1];
    for (let j = 0; j < b.length; j++) {
      const change = row[j]! + (letter === b[j] ? 0 : 1);
      next.push(Math.min(change, row[j + 1]! + 1, next[j]! + 1));
    }
    row = next;
  }
  return row[b.length]!;
}

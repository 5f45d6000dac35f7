// Divides partitions evenly, with the fewest moves.

export interface Taker {
  /** What it has now. `divide` changes it. */
  share: number[];
  /** The most that it may get. */
  readonly cap: number;
  readonly barred: ReadonlySet<number>;
  /** In how many other groups its owner has one partition more than an even share. */
  readonly extras: number;
}

/** Even sizes, as far as the caps allow. The remainder goes to those with the fewest `extras`. */
function sizesOf(
  takers: readonly Taker[],
  count: number,
): { sizes: Map<Taker, number>; larger: Taker[] } {
  const sizes = new Map<Taker, number>();
  const open = takers.toSorted((a, b) => (a.cap === b.cap ? 0 : b.cap - a.cap));
  let left = count;
  while (open.length > 0 && open.at(-1)!.cap <= Math.floor(left / open.length)) {
    const capped = open.pop()!;
    sizes.set(capped, capped.cap);
    left -= capped.cap;
  }
  open.sort((a, b) => a.extras - b.extras || b.share.length - a.share.length);
  for (const [at, taker] of open.entries()) sizes.set(taker, Math.ceil((left - at) / open.length));
  return { sizes, larger: open.slice(0, open.length > 0 ? left % open.length : 0) };
}

/**
 * Gives out `free`, and then evens the shares. If a third taker joins [0,1,2,3] and [4,5,6], they
 * become [0,1,2], [4,5] and [3,6]. No partition in `pinned` moves, and none moves to a taker that
 * is barred from it while another could have it. Older takers come first, and give up first.
 *
 * Returns the takers that it has chosen for the remainder. Other groups must count exactly these as
 * `extras`, or two groups would keep dodging each other.
 */
export function divide(
  takers: readonly Taker[],
  free: readonly number[],
  pinned: ReadonlySet<number>,
): Set<Taker> {
  if (takers.length === 0) return new Set();
  const count = takers.reduce((sum, { share }) => sum + share.length, free.length);
  const { sizes, larger } = sizesOf(takers, count);
  const hasRoom = (taker: Taker): boolean => taker.share.length < sizes.get(taker)!;
  let short = takers.filter(hasRoom);
  function offer(partition: number): boolean {
    const taker = short.find(({ barred }) => !barred.has(partition));
    taker?.share.push(partition);
    if (taker && !hasRoom(taker)) short = short.filter(hasRoom);
    return taker !== undefined;
  }
  for (const partition of free) {
    if (offer(partition)) continue;
    const able = takers.filter(({ barred }) => !barred.has(partition));
    const smallest = (a: Taker, b: Taker): Taker => (b.share.length < a.share.length ? b : a);
    (able.length > 0 ? able : takers).reduce(smallest).share.push(partition);
    short = short.filter(hasRoom);
  }
  for (const donor of takers) {
    let surplus = donor.share.length - sizes.get(donor)!;
    if (surplus <= 0) continue;
    const moves = (one: number): boolean => surplus > 0 && !pinned.has(one) && offer(one);
    const kept: number[] = [];
    for (const partition of donor.share.toReversed()) {
      if (moves(partition)) surplus--;
      else kept.push(partition);
    }
    donor.share = kept;
  }
  for (const taker of takers) taker.share = Array.from(Uint32Array.from(taker.share).sort());
  return new Set(larger);
}

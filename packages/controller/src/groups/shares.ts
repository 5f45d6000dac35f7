// Divides partitions evenly, with the fewest moves.

export interface Taker {
  /** What it has now. `divide` changes it. */
  share: number[];
  /** The most that it may get. */
  readonly cap: number;
  readonly barred: readonly number[];
  /** In how many other groups its owner has one partition more than an even share. */
  readonly extras: number;
}

function isAscending(share: readonly number[]): boolean {
  for (let at = 1; at < share.length; at++) if (share[at - 1]! > share[at]!) return false;
  return true;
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
 * become [0,1,2], [4,5] and [3,6]. No partition that has a 1 in `pinned` moves, and none moves to a
 * taker that is barred from it while another could have it. Older takers come first, and give up
 * first.
 *
 * Returns the takers that it has chosen for the remainder. Other groups must count exactly these as
 * `extras`, or two groups would keep dodging each other.
 */
export function divide(
  takers: readonly Taker[],
  free: readonly number[],
  pinned: Uint8Array,
): Set<Taker> {
  if (takers.length === 0) return new Set();
  const count = takers.reduce((sum, { share }) => sum + share.length, free.length);
  const { sizes, larger } = sizesOf(takers, count);
  const hasRoom = (taker: Taker): boolean => taker.share.length < sizes.get(taker)!;
  let short = takers.filter(hasRoom);
  const bars = new Map<Taker, Set<number>>();
  function mayHave(taker: Taker, partition: number): boolean {
    if (taker.barred.length === 0) return true;
    if (!bars.has(taker)) bars.set(taker, new Set(taker.barred));
    return !bars.get(taker)!.has(partition);
  }
  function offer(partition: number): boolean {
    for (let at = 0; at < short.length; at++) {
      const taker = short[at]!;
      if (!mayHave(taker, partition)) continue;
      taker.share.push(partition);
      if (!hasRoom(taker)) short.splice(at, 1);
      return true;
    }
    return false;
  }
  for (const partition of free) {
    if (offer(partition)) continue;
    const able = takers.filter((taker) => mayHave(taker, partition));
    const smallest = (a: Taker, b: Taker): Taker => (b.share.length < a.share.length ? b : a);
    (able.length > 0 ? able : takers).reduce(smallest).share.push(partition);
    short = short.filter(hasRoom);
  }
  for (const donor of takers) {
    let surplus = donor.share.length - sizes.get(donor)!;
    if (surplus <= 0) continue;
    const moves = (one: number): boolean => surplus > 0 && pinned[one] === 0 && offer(one);
    const kept: number[] = [];
    for (const partition of donor.share.toReversed()) {
      if (moves(partition)) surplus--;
      else kept.push(partition);
    }
    donor.share = kept.reverse();
  }
  for (const { share } of takers) if (!isAscending(share)) share.sort((a, b) => a - b);
  return new Set(larger);
}

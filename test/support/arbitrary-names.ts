const PIECES = [
  ...['a', '7', ' ', '-', '--', ' -- ', '\\', '\\x', '\\x2d', '\\x5cx', '\\x~', "'", '"', '`'],
  ...['$(a)', '!', '~', '=', '*', '#', '\0', '\t', '\n', '\x1b', 'é', '😀', '\u200c', '\ufffd'],
].map((text) => Buffer.from(text).toString('latin1'));

/** Byte strings, of which every fifth is long. */
export function arbitraryNames(count: number, longMax = 20_000): string[] {
  let state = 1;
  const below = (limit: number) => {
    state = (state * 48_271) % 2_147_483_647;
    return state % limit;
  };
  const piece = () => PIECES[below(PIECES.length + 2)] ?? String.fromCharCode(128 + below(128));
  const all = Array.from({ length: count }, (_, at) =>
    Array.from({ length: at % 5 === 4 ? 300 + below(longMax) : 1 + below(5) }, piece).join(''),
  );
  return [...new Set(all)];
}

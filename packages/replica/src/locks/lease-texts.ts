import type { LeaseHandle } from '@lockstep/model';

const REMEMBERED = 1024;

/** Formatting a bigint is slow, and a session's id is in every one of its locks. */
export function rememberedTexts(
  format: (id: bigint) => string,
): (lease: LeaseHandle, id: bigint) => string {
  const known = new Array<{ id: bigint; text: string } | undefined>(REMEMBERED).fill(undefined);
  return (lease, id) => {
    const at = lease % REMEMBERED;
    if (known[at]?.id !== id) known[at] = { id, text: format(id) };
    return known[at].text;
  };
}

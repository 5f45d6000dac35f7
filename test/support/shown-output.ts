import { readFileSync } from 'node:fs';

/** The output that a page of the manual shows: its `text` block that contains `part`. */
export function shownOutput(page: URL, part: string): string {
  const blocks = readFileSync(page, 'utf8').matchAll(/^```text\n(.*?)^```/gms);
  const found = [...blocks].find(([, block]) => block.includes(part));
  if (found === undefined) throw new Error(`${page.pathname} shows no output with '${part}'`);
  return found[1];
}

// @module-tag release
// @module-tag first

// A lock cycle costs at most 3% more than in the last release. See tools/bench/README.md.
// The rows with one client are left to `.ci/long counts`: a busy machine moves their figures.
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { freePortRange } from '../support/ports.ts';
import { previousBuild } from '../support/previous-build.ts';
import { ROOT, run } from '../support/tarballs.ts';
import { testsWith } from '../support/tools.ts';

const { main } = previousBuild();
const OPTIONS = { timeout: 7_200_000, concurrent: true };

/** The benchmark fails if a ratio is too high. */
async function compare(row: string, niceness: number, ...more: string[]): Promise<void> {
  // As it was shipped: `main` may be a bundle that the tests have made.
  const released = join(main!, '../../dist/main.js');
  const words = ['tools/bench/src/main.ts', 'count', '--against', released, '--rows', row, ...more];
  words.push('--port', `${await freePortRange(60)}`);
  const output = await run(ROOT, 'nice', '-n', `${niceness}`, process.execPath, ...words);
  console.log(output);
  expect(output).toContain(`| ${row}, ratio |`);
}

// Valgrind needs one core for minutes. With an equal share, it would outlast all other files.
it.runIf(main && testsWith('valgrind'))('instructions of redis-100', OPTIONS, () =>
  compare('redis-100', -5),
);

it.runIf(main)('allocated bytes of etcd-100 and zookeeper-100', OPTIONS, async () => {
  for (const row of ['etcd-100', 'zookeeper-100'])
    await compare(row, 0, '--node', process.execPath);
});

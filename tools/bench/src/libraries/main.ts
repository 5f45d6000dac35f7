// Our Python, Go or Java client's lock beside another library's, at the leader of one cluster.
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';
import { TOOLS } from '../../../../test/support/tools.ts';
import { buildProgram, PROGRAM } from '../headline/program.ts';
import { format, line, median } from '../headline/table.ts';
import { countOf, text } from '../options.ts';
import { printRuntime } from '../runtime.ts';
import { startLockstep } from '../sides.ts';

const USAGE = `npm run bench -- python|go|java [options]
  --turns N    turns of each client in a row (default 5)
  --seconds N  of each turn (default 2)
  --warm-up N  seconds for each client before a row (default 5, and 15 for Java)`;

const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

function installed(path: string): string {
  const file = join(TOOLS, path);
  if (!existsSync(file)) throw new Error(`${file} is missing; run .ci/install-clients`);
  return file;
}

/** Each command takes ports and counts, and prints a line with both rates for each turn. */
const PROGRAMS: Readonly<Record<string, () => string[]>> = {
  python: () => [
    ...['env', `PYTHONPATH=${here('../../../../clients/python/src')}`],
    ...[installed('lockstep-py/bin/python'), here('cycles.py')],
  ],
  go() {
    buildProgram('./cycles', `${PROGRAM}-cycles`);
    return [`${PROGRAM}-cycles`];
  },
  java() {
    const classPath = `${installed('lockstep-java/lockstep-client.jar')}:${installed('jetcd')}/*`;
    return ['java', '-cp', classPath, here('Cycles.java')];
  },
};

const ROWS: readonly [title: string, threads: number, locks: number][] = [
  ['50, each with its own lock', 50, 50],
  ['50 on one lock', 50, 1],
  ['1', 1, 1],
];

/** The cells of one row. */
async function measure([file, ...args]: readonly string[]): Promise<string[]> {
  const { stdout } = await promisify(execFile)(file!, args);
  const lines = stdout.trim().split('\n');
  const turns = lines.map((one) => one.split(' ').map(Number) as [ours: number, other: number]);
  const ratios = turns.map(([ours, other]) => ours / other);
  return [
    `${format(median(ratios), 2)} ×`,
    `${format(Math.min(...ratios), 2)} to ${format(Math.max(...ratios), 2)}`,
    [0, 1].map((side) => format(median(turns.map((turn) => turn[side]!)), 0)).join(' / '),
  ];
}

async function bench(language: string, times: readonly number[]): Promise<void> {
  const program = PROGRAMS[language]!();
  printRuntime();
  const side = await startLockstep();
  try {
    console.log(line(['Callers in one process', 'Ratio', 'Range', 'Per second']));
    console.log(line(['---', '---:', '---:', '---:']));
    for (const [title, threads, locks] of ROWS) {
      const [[etcd], [redis]] = [await side.ports('etcd'), await side.ports('redis')];
      const args = [etcd, ...(language === 'python' ? [redis] : []), threads, locks, ...times];
      console.log(line([title, ...(await measure([...program, ...args.map(String)]))]));
    }
  } finally {
    await side.stop();
  }
}

const { values } = parseArgs({
  options: {
    ...{ turns: text('5'), seconds: text('2'), 'warm-up': text('5') },
    ...{ language: text('python'), help: { type: 'boolean' } },
  },
});
const names = ['turns', 'seconds', 'warm-up'] as const;
const times = names.map((name) => countOf(name, values[name], 1, 1000));
if (values.help) console.log(USAGE);
else await bench(values.language, times);

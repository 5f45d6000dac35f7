// The Python client's lock beside redis-py's, at the leader of one Lockstep cluster.
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';
import { startLockstepSide } from '../headline/sides.ts';
import { format, line, median } from '../headline/table.ts';
import { countOf, text } from '../options.ts';
import { printRuntime } from '../runtime.ts';

const USAGE = `npm run bench -- python [options]
  --turns N    turns of each client in a row (default 5)
  --seconds N  of each turn (default 2)
  --warm-up N  seconds for each client before a row (default 5)
  --port N     the first of 100 ports on loopback (default 25000)`;

const TOOLS = process.env.LOCKSTEP_TOOLS ?? join(homedir(), '.cache/lockstep-tools');
const PYTHON = join(TOOLS, 'lockstep-py/bin/python');
const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

const ROWS: readonly [title: string, threads: number, locks: number][] = [
  ['50, each with its own lock', 50, 50],
  ['50 on one lock', 50, 1],
  ['1', 1, 1],
];

/** The cells of one row. */
async function measure(args: readonly number[]): Promise<string[]> {
  const env = { ...process.env, PYTHONPATH: here('../../../../clients/python/src') };
  const command = [here('cycles.py'), ...args.map(String)];
  const { stdout } = await promisify(execFile)(PYTHON, command, { env });
  const turns = JSON.parse(stdout) as [ours: number, other: number][];
  const ratios = turns.map(([ours, other]) => ours / other);
  return [
    `${format(median(ratios), 2)} ×`,
    `${format(Math.min(...ratios), 2)} to ${format(Math.max(...ratios), 2)}`,
    [0, 1].map((side) => format(median(turns.map((turn) => turn[side]!)), 0)).join(' / '),
  ];
}

async function bench(port: number, times: readonly number[]): Promise<void> {
  if (!existsSync(PYTHON)) throw new Error(`${PYTHON} is missing; run .ci/install-clients`);
  printRuntime();
  const side = await startLockstepSide(port, []);
  try {
    console.log(line(['Threads in one process', 'Ratio', 'Range', 'Per second']));
    console.log(line(['---', '---:', '---:', '---:']));
    for (const [title, threads, locks] of ROWS) {
      const [[etcd], [redis]] = [await side.ports('etcd'), await side.ports('redis')];
      console.log(line([title, ...(await measure([etcd!, redis!, threads, locks, ...times]))]));
    }
  } finally {
    await side.stop();
  }
}

// Exiting ends the servers, which a signal alone would leave running.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1));
try {
  const { values } = parseArgs({
    options: {
      ...{ turns: text('5'), seconds: text('2'), 'warm-up': text('5') },
      ...{ port: text('25000'), help: { type: 'boolean' } },
    },
  });
  const names = ['turns', 'seconds', 'warm-up'] as const;
  const times = names.map((name) => countOf(name, values[name], 1, 1000));
  if (values.help) console.log(USAGE);
  else await bench(countOf('port', values.port, 1, 65_000), times);
} catch (error) {
  console.error(`bench: ${(error as Error).message}`);
  process.exitCode = 1;
}
process.exit();

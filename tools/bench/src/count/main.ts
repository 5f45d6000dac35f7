// Counts the instructions and the allocated bytes of a lock cycle. See the README for the method.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { countOf, existingPath, numberOf, text, wordsOf } from '../options.ts';
import { printRuntime } from '../runtime.ts';
import { cachegrind, instructionsIn } from './cachegrind.ts';
import { type Protocol, RECIPES } from './recipes.ts';
import { type Row, runRow } from './run.ts';

const PREDICTABLE = [
  '--predictable',
  '--predictable-gc-schedule',
  '--hash-seed=1',
  '--random-seed=1',
];

/** Syncs are not counted, and on a disk they would take most of the time. */
const SCRATCH = existsSync('/dev/shm') ? '/dev/shm' : tmpdir();

const PORTS_PER_RUN = 30;

interface SizedRow extends Row {
  /** The share of its cycles that the row runs with `--short`. */
  readonly shortScale: number;
}

const ROWS = new Map(
  (Object.keys(RECIPES) as Protocol[]).flatMap((protocol): [string, SizedRow][] => [
    [
      `${protocol}-1`,
      { protocol, clients: 1, isShared: false, stepMs: 0.125, cycles: 10_000, shortScale: 0.2 },
    ],
    [
      `${protocol}-100`,
      // In fewer cycles, 100 clients would mostly count code that is not yet optimized.
      { protocol, clients: 100, isShared: false, stepMs: 2, cycles: 10_000, shortScale: 1 },
    ],
    [
      `${protocol}-shared`,
      // In Consul, each release wakes every contender.
      {
        protocol,
        clients: 50,
        isShared: true,
        stepMs: 0.25,
        cycles: protocol === 'consul' ? 500 : 10_000,
        shortScale: 0.2,
      },
    ],
  ]),
);
ROWS.set('zookeeper-pooled', { ...ROWS.get('zookeeper-shared')!, sessions: 30 });

const USAGE = `Usage: npm run bench -- count [options]

  --rows A,B          ${[...ROWS.keys()].join(' ')}
                      (default: all but Consul's)
  --main PATH         another build's apps/lockstep/dist/main.js
  --against PATH      also count this build, and fail if --main exceeds --ratio-max in a row
  --ratio-max N       of the instructions, and of the allocated bytes (1.03)
  --scale N           multiplies the number of cycles (1)
  --short             a fifth of the cycles, except in the rows with 100 clients
  --node "WORDS"      run the members with this command, such as node or a profiler, instead
                      of Valgrind; both builds then run at once, and processor time is compared
`;

const cell = (value: number | undefined): string =>
  value === undefined ? '' : Math.round(value).toLocaleString('en-US');

/** Each is for one cycle. */
interface Figures {
  readonly instructions: number | undefined;
  readonly compiler: number | undefined;
  /** Not under Valgrind. */
  readonly cpuMicros: number | undefined;
  readonly bytes: number;
  readonly entries: number;
  readonly virtualMs: number;
}

/** With a `command` for the members, no instructions are counted. */
async function count(row: Row, main: string, port: number, command: string): Promise<Figures> {
  const directory = mkdtempSync(join(SCRATCH, 'lockstep-count-'));
  try {
    const start = command === '' ? [...cachegrind(directory), process.execPath] : wordsOf(command);
    const node = [...start, ...PREDICTABLE];
    const { cycles, steps, entries, allocatedBytes, cpuMicros } = await runRow(row, {
      main,
      directory,
      port,
      node,
    });
    const seen = command === '' ? instructionsIn(directory) : undefined;
    return {
      instructions: seen && (seen.all - seen.compiler) / cycles,
      compiler: seen && seen.compiler / cycles,
      cpuMicros: seen ? undefined : cpuMicros / cycles,
      bytes: allocatedBytes / cycles,
      entries: entries / cycles,
      virtualMs: (steps * row.stepMs) / cycles,
    };
  } finally {
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

function print(name: string, figures: Figures): void {
  const { instructions, compiler, cpuMicros, bytes, entries, virtualMs } = figures;
  const cells = [instructions, compiler, cpuMicros, bytes, 1000 / virtualMs].map(cell);
  console.log(`| ${name} | ${cells.join(' | ')} | ${entries.toFixed(2)} |`);
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      rows: text([...ROWS.keys()].filter((name) => !name.startsWith('consul')).join()),
      main: text(join(import.meta.dirname, '../../../../apps/lockstep/dist/main.js')),
      against: text(''),
      'ratio-max': text('1.03'),
      scale: text('1'),
      short: { type: 'boolean' },
      node: text(''),
      port: text('26000'),
      help: { type: 'boolean' },
    },
  });
  if (values.help) return void process.stdout.write(USAGE);
  const names = values.rows.split(',');
  const unknown = names.find((name) => !ROWS.has(name));
  if (unknown !== undefined) throw new Error(`--rows: there is no row '${unknown}'; see --help`);
  const scale = numberOf('scale', values.scale, 0.001, 100);
  const build = existingPath('main', values.main);
  const port = countOf('port', values.port, 1, 65_000);
  const other = values.against === '' ? undefined : existingPath('against', values.against);
  const ratioMax = numberOf('ratio-max', values['ratio-max'], 0.01, 100);
  if (values.node === '' && spawnSync('valgrind', ['--version']).status !== 0) {
    throw new Error('counting needs Valgrind; install it, or count only bytes with --node node');
  }
  printRuntime();
  console.log(
    '| Row | Instructions | Compiler | CPU µs | Allocated bytes | Cycles per virtual second ' +
      '| Log entries |',
  );
  console.log('| --- | ---: | ---: | ---: | ---: | ---: | ---: |');
  const misses: string[] = [];
  for (const name of names) {
    const { cycles, shortScale, ...shape } = ROWS.get(name)!;
    const row = { ...shape, cycles: Math.ceil(cycles * scale * (values.short ? shortScale : 1)) };
    const first = count(row, build, port, values.node);
    // Processor times are comparable only if both builds meet the same machine.
    if (values.node === '') await first;
    const second =
      other === undefined ? undefined : count(row, other, port + PORTS_PER_RUN, values.node);
    const [ours, theirs] = await Promise.all([first, second]);
    print(name, ours);
    if (theirs === undefined) continue;
    print(`${name}, against`, theirs);
    const instructions = ours.instructions && ours.instructions / theirs.instructions!;
    const bytes = ours.bytes / theirs.bytes;
    const cpu = ours.cpuMicros && ours.cpuMicros / theirs.cpuMicros!;
    const ratios = [instructions, undefined, cpu, bytes].map((one) => one?.toFixed(3) ?? '');
    console.log(`| ${name}, ratio | ${ratios.join(' | ')} | | |`);
    if (Math.max(instructions ?? 0, bytes) > ratioMax) misses.push(name);
  }
  if (misses.length > 0) throw new Error(`the ratio exceeds ${ratioMax} in ${misses.join(', ')}`);
}

await main();

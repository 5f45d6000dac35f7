// @lockstep/node beside hashicorp/raft with raft-boltdb: three processes each, which take turns.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { freePorts } from '../../../../test/support/ports.ts';
import { until } from '../../../../test/support/until.ts';
import { countOf, numberOf, text, wordsOf } from '../options.ts';
import { printRuntime } from '../runtime.ts';
import { cpuMsOf } from '../sides.ts';

const pathOf = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));
const BASELINE = pathOf('../../dist/hashicorp-raft');

interface Turn {
  readonly perSecond: number;
  /** Processor time of all three members for one command. */
  readonly cpuUs: number;
}

class Side {
  readonly #directory = mkdtempSync(join(tmpdir(), 'lockstep-bench-'));
  readonly #members: { child: ChildProcess; lines: AsyncIterator<string> }[];

  constructor(program: string, args: readonly string[], ports: readonly number[]) {
    const addresses = ports.map((port) => `127.0.0.1:${port}`);
    this.#members = ['1', '2', '3'].map((id) => {
      const all = [...args, id, join(this.#directory, id), ...addresses];
      const child = spawn(program, all, { stdio: ['pipe', 'pipe', 'inherit'] });
      return { child, lines: createInterface(child.stdout)[Symbol.asyncIterator]() };
    });
  }

  #cpuMs(): number {
    return this.#members.reduce((sum, { child }) => sum + cpuMsOf(`${child.pid}`), 0);
  }

  /** Undefined if no member leads. */
  async turn(proposers: number, ms: number): Promise<Turn | undefined> {
    for (const { child, lines } of this.#members) {
      const beforeMs = this.#cpuMs();
      child.stdin!.write(`${proposers} ${ms}\n`);
      const line = await lines.next();
      if (line.done) throw new Error('a member has ended');
      const [commands = 0, seconds = 0] = wordsOf(line.value).map(Number);
      if (commands === 0) continue;
      const cpuUs = (1000 * (this.#cpuMs() - beforeMs)) / commands;
      return { perSecond: commands / seconds, cpuUs };
    }
    return undefined;
  }

  async stop(): Promise<void> {
    const running = this.#members.filter(({ child }) => child.exitCode === null);
    await Promise.all(running.map(({ child }) => child.stdin!.end() && once(child, 'exit')));
    rmSync(this.#directory, { recursive: true });
  }
}

function buildBaseline(): void {
  const { status } = spawnSync('go', ['build', '-trimpath', '-buildvcs=false', '-o', BASELINE], {
    cwd: pathOf('../../hashicorp-raft'),
    env: { ...process.env, CGO_ENABLED: '0' },
    stdio: 'inherit',
  });
  if (status !== 0) throw new Error('could not build tools/bench/hashicorp-raft; it needs Go 1.27');
}

const median = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[values.length >> 1]!;

async function row(sides: readonly Side[], proposers: number): Promise<string> {
  const results: Turn[][] = sides.map(() => []);
  for (let turn = -warmUpTurns; turn < turns; turn++) {
    for (const [i, side] of sides.entries()) {
      const result = await side.turn(proposers, turnMs);
      if (result === undefined) throw new Error('a cluster has lost its leader');
      if (turn >= 0) results[i]!.push(result);
    }
  }
  const [ours = [], theirs = []] = results;
  const ratios = ours.map(({ perSecond }, i) => perSecond / theirs[i]!.perSecond);
  const range = [Math.min(...ratios), Math.max(...ratios)].map((ratio) => ratio.toFixed(2));
  const both = (name: keyof Turn): string =>
    results
      .map((own) => Math.round(median(own.map((one) => one[name]))).toLocaleString('en'))
      .join(' / ');
  const ratio = `${median(ratios).toFixed(2)} ×`;
  const cells = [proposers, ratio, range.join(' to '), both('perSecond'), both('cpuUs')];
  return `| ${cells.join(' | ')} |`;
}

const { values: flags } = parseArgs({
  options: { turns: text('7'), seconds: text('2'), 'warm-up': text('3'), 'node-args': text('') },
});
const turns = countOf('turns', flags.turns, 1, 100);
const warmUpTurns = countOf('warm-up', flags['warm-up'], 0, 100);
const turnMs = Math.round(1000 * numberOf('seconds', flags.seconds, 0.1, 60));

printRuntime();
buildBaseline();
const ports = await freePorts(6);
const nodeArgs = [...wordsOf(flags['node-args']), pathOf('./member.js')];
const sides = [
  new Side(process.execPath, nodeArgs, ports.slice(0, 3)),
  new Side(BASELINE, [], ports.slice(3)),
];
try {
  for (const side of sides) {
    const leads = async (): Promise<boolean> => (await side.turn(1, 100)) !== undefined;
    await until(leads, 30_000, () => 'no member leads');
  }
  console.log('| Proposers | Ratio | Range | Per second | Processor µs per command |');
  console.log('| --- | ---: | ---: | ---: | ---: |');
  for (const proposers of [1, 100]) console.log(await row(sides, proposers));
} finally {
  await Promise.all(sides.map((side) => side.stop()));
}

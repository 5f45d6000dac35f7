// Plays rows against a contender of each protocol, and compares the outcomes with the table in
// the guide. docs/internals/testing.md says how to run one row and how to rewrite the table.
import { setMaxListeners } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { Cluster, MAIN, SERVER } from '../../../support/cluster.ts';
import { reportFigure } from '../../../support/figures.ts';
import { freePort } from '../../../support/ports.ts';
import { isLong } from '../../../support/rounds.ts';
import { until } from '../../../support/until.ts';
import { testsWithFile } from '../../consul/servers.ts';
import { here } from '../programs.ts';
import { Cell, type CellResult } from './cell.ts';
import { OPPONENTS, type Opponent, PROTOCOLS, type Stage } from './contender.ts';
import { checkListing } from './listing.ts';
import { ROWS, type Row } from './rows.ts';
import { defaultPlaces, Server } from './server.ts';
import { outcomesIn, titleOf, withTable } from './table.ts';
import { Tap } from './tap.ts';

const GUIDE = here('../../../docs/guides/bridge.md');
const OTHERS = Object.keys(OPPONENTS) as Opponent[];
const IS_WRITING = process.env.LOCKSTEP_MATRIX_WRITE === '1';

/** The first row of each protocol that is cheap. `lockstep lock` starts a process for each hold. */
export const FEW_ROWS: readonly Row[] = PROTOCOLS.map(
  (protocol) =>
    ROWS.find(
      (row) => row.protocol === protocol && !row.runner.isLong && row.library !== 'lockstep',
    )!,
);

const guide = readFileSync(GUIDE, 'utf8');
const outcomes = new Map(outcomesIn(guide));
const ending = new AbortController();
const tap = new Tap();
let cluster: Cluster;
let server: Server;
let stage: Stage;

vi.setConfig({ maxConcurrency: 16 });

beforeAll(async () => {
  const { signal } = ending;
  setMaxListeners(0, signal);
  const consulPort = await freePort();
  const consul = `127.0.0.1:${consulPort}`;
  cluster = await Cluster.start(1, ['--listen-consul', consul]);
  const member = cluster.members[0]!;
  server = await Server.connect(member, consul, signal);
  // Refused until the member has raised the feature level.
  const isBridged = () =>
    server.bridge('first', defaultPlaces('first')).then(
      () => true,
      () => false,
    );
  await until(isBridged, 60_000);
  const addresses = {
    etcd: await tap.open(member.ports.etcd, signal),
    ZooKeeper: await tap.open(member.ports.zookeeper, signal),
    Redis: await tap.open(member.ports.redis, signal),
    Consul: await tap.open(consulPort, signal),
  };
  stage = { addresses, signal };
});

afterAll(async () => {
  ending.abort();
  await cluster?.stop();
  if (IS_WRITING) writeFileSync(GUIDE, withTable(readFileSync(GUIDE, 'utf8'), ROWS, outcomes));
});

function outcomeOf(row: Row, cells: readonly CellResult[]): string {
  const works = row.renews === false ? 'Works (has no renewal)' : 'Works';
  if (cells.every(({ errors }) => errors.length === 0)) return works;
  if (cells.every(({ errors }) => errors.length === 2)) return 'Refused';
  const lines = cells.map(({ errors }, at) => `against ${OTHERS[at]}: ${errors.join('; ')}`);
  throw new Error(`gets the lock in some cases only\n${lines.join('\n')}`);
}

async function measure(row: Row): Promise<CellResult[]> {
  const acquire = row.runner.open(stage, row.recipe);
  await new Cell(server, tap, row, acquire, 'etcd').checkUnbridged();
  const playing = OTHERS.map((other) => new Cell(server, tap, row, acquire, other).play());
  const played = await Promise.allSettled(playing);
  const faults = played.flatMap((cell, at) =>
    cell.status === 'rejected' ? `against ${OTHERS[at]}: ${cell.reason.message}` : [],
  );
  if (faults.length > 0) throw new Error(faults.join('\n'));
  return Promise.all(playing);
}

export function testRows(rows: readonly Row[]): void {
  describe.concurrent('the lock matrix', () => {
    for (const row of rows) {
      const title = titleOf(row);
      it.runIf((isLong || !row.runner.isLong) && testsWithFile(row.runner.file))(
        title,
        async ({ annotate }) => {
          const cells = await measure(row);
          const outcome = outcomeOf(row, cells);
          const errors = cells.flatMap((cell) => cell.errors);
          const times = cells.flatMap((cell) => cell.takeOverMs ?? []);
          for (const ms of times)
            reportFigure('bridged lock: take-over beyond one poll, ms', ms - (row.pollMs ?? 0));
          await annotate(`${outcome} ${times.map(Math.round).join(', ')} ${errors[0] ?? ''}`);
          if (IS_WRITING) outcomes.set(title, outcome);
          expect(outcome, errors[0]).toBe(outcomes.get(title));
        },
      );
    }
  });

  describe.concurrent('the listing without a bridge', () => {
    for (const row of rows) {
      it.runIf(SERVER === MAIN && (isLong || !row.runner.isLong) && testsWithFile(row.runner.file))(
        titleOf(row),
        () => checkListing(server, row, row.runner.open(stage, row.recipe), tap),
      );
    }
  });

  it.skipIf(IS_WRITING)('the table in the guide has each row, and no other', () => {
    expect(ROWS.map(titleOf).filter((title) => !outcomes.has(title))).toEqual([]);
    expect(guide).toBe(withTable(guide, ROWS, outcomes));
  });
}

// A service is deployed, one instance at a time, from the library of 0.11.0, which decides by
// itself, to this one. Then it is rolled back.
// @module-tag release
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { useMember } from '../../../packages/client/test/harness.ts';
import { previousBuild, RELEASES } from '../../support/previous-build.ts';
import { NODE, Program } from './programs.ts';
import { heldBy, settle } from './shares.ts';

const member = useMember();
const { main } = previousBuild(RELEASES.find(({ version }) => version === '0.11.0'));

type Client = Awaited<ReturnType<Program['connect']>>;
type Call = ReturnType<Client['share']>;
type Line = [event: 'begin' | 'end', subject: number, token: number];

describe.runIf(main)('a rolling deploy from 0.11.0', () => {
  let [old, current]: Program[] = [];
  let directory: string;
  beforeAll(() => {
    const library = join(main!, '../../../../packages/client/dist/index.js');
    [old, current] = [new Program(['env', `CLIENT=${library}`, ...NODE]), new Program(NODE)];
    directory = mkdtempSync(join(tmpdir(), 'lockstep-deploy-'));
  });
  afterAll(async () => {
    await Promise.all([old!.stop(), current!.stop()]);
    rmSync(directory, { recursive: true });
  });

  /** Calls `serve` after each start and each stop. Returns what the work of all has logged. */
  async function deploy(
    name: string,
    begin: (client: Client, log: string) => Call,
    serve: (calls: Call[]) => Promise<unknown>,
  ): Promise<Line[]> {
    const log = join(directory, name);
    const live: (Client & Call)[] = [];
    for (const program of [old, old, current, current, old, old]) {
      const client = await program!.connect(name, { endpoints: member.address });
      live.push({ ...client, ...begin(client, log) });
      await serve(live);
      if (live.length < 3) continue;
      const leaver = live.shift()!;
      await leaver.close();
      await leaver.endsWith('ok');
      await serve(live);
    }
    await Promise.all(live.map(({ close }) => close()));
    return readFileSync(log, 'utf8')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
  }

  /** Each turn ends before the next begins, and has a higher token. Returns their subjects. */
  function expectTurns(lines: Line[]): number[] {
    const begun = lines.filter(([event]) => event === 'begin');
    expect(lines).toEqual(begun.flatMap((line) => [line, ['end', line[1], line[2]]]));
    const tokens = begun.map(([, , token]) => token);
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
    return begun.map(([, subject]) => subject);
  }

  it('runs each time of a job once, and none beside another', async () => {
    // A run lasts until the next step, so that each start and stop meets one.
    async function serve(calls: Call[]): Promise<void> {
      const held = async () => (await Promise.all(calls.map(heldBy))).flat();
      for (let run = 0; run < 2; run++) {
        await expect.poll(held).toHaveLength(1);
        const { subject } = (await held())[0]!;
        await Promise.all(calls.map((call) => call.end('return', subject)));
      }
      await expect.poll(held).toHaveLength(1);
    }
    const options = { every: 1000, missed: 'all' } as const;
    const lines = await deploy('report', (one, log) => one.schedule({ ...options, log }), serve);
    const dues = expectTurns(lines);
    expect(dues.length).toBeGreaterThan(20);
    expect(dues).toEqual(dues.map((_, at) => dues[0]! + at * 1000));
  });

  it('serves every partition of a group, and never with two holders', async () => {
    const partitions = 12;
    const lines = await deploy(
      'orders',
      (client, log) => client.share({ partitions, log }),
      (calls) => settle(calls, partitions),
    );
    for (let partition = 0; partition < partitions; partition++) {
      const turns = expectTurns(lines.filter(([, subject]) => subject === partition));
      expect(turns.length).toBeGreaterThanOrEqual(3);
    }
  });
});

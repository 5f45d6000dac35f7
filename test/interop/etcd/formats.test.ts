// @module-tag release

import { appendFileSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freePort } from '../../support/ports.ts';
import { isLong } from '../../support/rounds.ts';
import { until } from '../../support/until.ts';
import { ETCD_NEWEST, ETCDCTL_NEWEST } from '../etcd-targets.ts';
import { Etcdctl, FORMATS, type Format, listCommands, PATIENCE_MS } from './etcdctl.ts';
import { mirror, startDestinations } from './mirror.ts';
import { type Side, type Sides, startSides } from './sides.ts';

/**
 * What the newest etcdctl prints of us, in each of its formats, is what it prints of etcd. All that
 * was compared is appended to the file that LOCKSTEP_ETCDCTL_TRANSCRIPT names.
 */

const canRun = Boolean(ETCD_NEWEST && ETCDCTL_NEWEST) || process.env.CI !== undefined;

const commands = readFileSync(new URL('./commands.txt', import.meta.url), 'utf8')
  .split('\n')
  .filter((line) => line !== '' && !line.startsWith('#'))
  .filter((line) => isLong || !line.startsWith('long: '))
  .map((line) => line.replace(/^long: /, ''));

/** Does the same at either side, and gives what was printed; `index` is the side's place. */
type Play = (side: Side, format: Format, index: number) => Promise<string>;

const playing =
  (line: string): Play =>
  ({ etcdctl }, format) =>
    etcdctl.run(line, format);

async function compare(sides: Sides, format: Format, play: Play): Promise<string> {
  const [theirs, ours] = await Promise.all(sides.map((side, index) => play(side, format, index)));
  const transcript = process.env.LOCKSTEP_ETCDCTL_TRANSCRIPT;
  if (transcript !== undefined) {
    const verdict = ours === theirs ? 'same as etcd' : `DIFFERENT from etcd:\n${theirs}`;
    appendFileSync(
      transcript,
      `# ${expect.getState().currentTestName} -w ${format}\n${ours}\n# ${verdict}\n\n`,
    );
  }
  expect.soft(ours, `-w ${format}`).toBe(theirs);
  return ours!;
}

describe.runIf(canRun)('etcdctl at one member', () => {
  /** A pair for each format: on a shared one only the first would add a user or revoke a lease. */
  let pairs: Sides[] = [];
  const inEachFormat = (play: Play): Promise<string[]> =>
    Promise.all(FORMATS.map((format, i) => compare(pairs[i]!, format, play)));

  beforeAll(async () => {
    const flags = ['--watch-progress-notify-interval', '200ms', '--bcrypt-cost', '4'];
    pairs = await Promise.all(FORMATS.map(() => startSides(1, flags)));
  });
  afterAll(() => Promise.all(pairs.flat().map((side) => side.close())));

  for (const line of commands) it(line, () => inEachFormat(playing(line)));

  it.runIf(isLong)('alarm list, endpoint health, put, alarm disarm under an alarm', async () => {
    const [simple] = await inEachFormat(async ({ etcdctl }, format) => {
      const memberID = `${BigInt(`0x${etcdctl.names.n1}`)}`;
      await etcdctl.ask('maintenance/alarm', { action: 'ACTIVATE', alarm: 'NOSPACE', memberID });
      return await etcdctl.run(
        'alarm list ; endpoint health ; put a 1 ; alarm disarm ; put a 1',
        format,
      );
    });
    expect(simple).toContain('NOSPACE');
  });

  it.runIf(isLong)('make-mirror', { timeout: PATIENCE_MS }, async () => {
    const destinations = await startDestinations();
    const [simple] = await inEachFormat(({ etcdctl }, format, index) =>
      mirror(etcdctl, destinations[index]!, format),
    );
    expect(simple).toContain('copy/simple/last\n');
  });

  // After `perf`, which writes as much as it can in its time, revisions differ.
  it.runIf(isLong).each(['datascale', 'perf'])(
    'check %s',
    { timeout: PATIENCE_MS },
    async (what) => {
      const line = `check ${what} --load s --prefix /${what}/ --auto-compact --auto-defrag`;
      for (const shown of await inEachFormat(playing(line))) expect(shown).not.toContain('FAIL');
    },
  );

  // Last, since etcd changes its version some time after it has answered.
  it.runIf(isLong)('downgrade validate, enable, cancel', () =>
    inEachFormat(async ({ etcdctl }, format) => {
      const { version } = await etcdctl.ask<{ version: string }>('maintenance/status');
      const target = `3.${Number(version.split('.')[1]) - 1}`;
      const line = `downgrade validate ${target} ; downgrade enable ${target} ; downgrade cancel`;
      return await etcdctl.run(line, format);
    }),
  );
});

/** Each leaves n1 leading the three. A check of health has every member catch up. */
const OF_CLUSTERS = [
  'member list',
  'put a 1 ; endpoint health --cluster ; endpoint status --cluster ; endpoint hashkv --cluster',
  'defrag --cluster',
  'snapshot save <file> --endpoints <all>',
  'move-leader <n2> ; endpoint health --cluster ; endpoint status --endpoints <all> ; move-leader <n3> ; move-leader <n1> --endpoints <all> ; endpoint health --cluster',
  'member promote <n2>',
  'member add new --peer-urls http://127.0.0.1:<port> ; member update <member> --peer-urls http://<elsewhere> ; member list ; member remove <member>',
];

describe.runIf(canRun && isLong)('etcdctl at three members', () => {
  let sides: Sides;

  beforeAll(async () => {
    // A busy machine must not move the leader.
    sides = await startSides(3, ['--election-timeout', '5000']);
    const line = 'move-leader <n1> --endpoints <all> ; endpoint health --cluster';
    await Promise.all(sides.map(({ etcdctl }) => etcdctl.run(line, 'simple')));
  });
  afterAll(() => Promise.all(sides?.map((side) => side.close()) ?? []));

  for (const line of OF_CLUSTERS) {
    it(line, async () => {
      // etcd makes a member's id of its address and the second: one that has left cannot return.
      for (const format of FORMATS) {
        await compare(sides, format, playing(line.replace('<port>', `${await freePort()}`)));
      }
    });
  }

  it.each(FORMATS)('a learner is added, started, promoted and removed: %s', async (format) => {
    await compare(sides, format, async ({ etcdctl, newcomer }) => {
      const { name, peerUrl, start, stop } = await newcomer();
      const run = (line: string) => etcdctl.run(line, format);
      const added = await run(`member add ${name} --peer-urls ${peerUrl} --learner`);
      await start();
      const learning = await run('member list ; move-leader <member>');
      let promoted = '';
      // Nothing else tells that the leader knows it to have caught up.
      await until(async () => {
        promoted = await run('member promote <member>');
        return !/\bsync\b/.test(promoted);
      }, 60_000);
      const removed = await run('member list ; member remove <member> ; member list');
      await stop();
      return [added, learning, promoted, removed].join('\n');
    });
  });
});

/** They ask no server. */
const OF_ITS_OWN = ['completion', 'help', 'options'];

it.runIf(canRun && isLong)(
  "each command and flag of etcdctl's help has succeeded above, in each format",
  () => {
    const listed = listCommands().filter(({ name }) => !OF_ITS_OWN.includes(name));
    expect(listed).toContainEqual({ name: 'user get', flags: [['--detail']] });
    const missing = listed.flatMap(({ name, flags }) =>
      FORMATS.flatMap((format) => {
        const words = [...Etcdctl.succeeded]
          .filter((line) => line.startsWith(`${name} `) && line.endsWith(` -w ${format}`))
          .flatMap((line) => line.split(/[ =]/));
        if (words.length === 0) return [`${name} -w ${format}`];
        const unused = flags.filter((spellings) => !spellings.some((flag) => words.includes(flag)));
        return unused.map((spellings) => `${name} ${spellings.at(-1)} -w ${format}`);
      }),
    );
    expect(missing).toEqual([]);
    console.log(
      `${listed.length} commands, ${listed.flatMap(({ flags }) => flags).length} flags, ${FORMATS.length} formats`,
    );
  },
);

// The requests of script/ go to a real Consul and to Lockstep, line by line. Every difference in
// status, headers or body must be in differences.ts, and every one listed there must occur.
// LOCKSTEP_TRANSCRIPT names a file for all answers.
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { isLong } from '../../support/rounds.ts';
import { type Case, DIFFERENCES } from './differences.ts';
import { type Answer, Player } from './player.ts';
import { CONSUL, ConsulCluster, RealConsul, testsWithFile } from './servers.ts';
import { readScript, type Step } from './steps.ts';

const TOKEN = 'the-token-of-this-comparison';
/** In this order on one store; the first finds it empty. */
const FILES = [
  'kv',
  'blocking',
  'session',
  'lock',
  'txn',
  'http',
  'spelling',
  'services',
  ...(isLong ? ['expiry'] : []),
];

/** Only one side sends each of these, with many of its answers. */
const EXTRA_HEADERS = ['vary', 'x-content-type-options', 'x-lockstep-token'];

interface Mismatch {
  readonly step: Step;
  readonly part: string;
  readonly consul: string;
  readonly ours: string;
}

/** With another status, the headers and the body are bound to differ too. */
function mismatchesOf(step: Step, consul: Answer, ours: Answer): Mismatch[] {
  const whole = ({ status, body }: Answer): string => `${status} ${body}`;
  if (consul.status !== ours.status) {
    return [{ step, part: 'status', consul: whole(consul), ours: whole(ours) }];
  }
  return Object.keys({ ...consul, ...ours })
    .filter((part) => consul[part] !== ours[part])
    .map((part) => ({ step, part, consul: consul[part] ?? '', ours: ours[part] ?? '' }));
}

const explains = ([line, part, consul, ours]: Case, found: Mismatch): boolean =>
  line.test(found.step.text) &&
  part === found.part &&
  consul.test(found.consul) &&
  (ours instanceof RegExp ? ours.test(found.ours) : ours(found.consul) === found.ours);

const CASES = DIFFERENCES.flatMap(({ cases }) => cases);

const show = ({ step, part, consul, ours }: Mismatch): string =>
  `${step.where} ${step.text}\n  ${part}\n  consul ${JSON.stringify(consul)}\n  ours   ${JSON.stringify(ours)}`;

describe.runIf(testsWithFile(CONSUL))('the script of Consul requests', () => {
  let servers: (RealConsul | ConsulCluster)[] = [];
  let players: Player[] = [];
  const transcript: string[] = [];
  const mismatches: Mismatch[] = [];

  beforeAll(async () => {
    servers = await Promise.all([
      RealConsul.start(),
      // The name of the targets in absolute form
      ConsulCluster.start(1, undefined, ['--host-whitelist', 'consul.test']),
      RealConsul.start({ token: TOKEN }),
      ConsulCluster.start(1, TOKEN),
    ]);
    players = servers.map(({ address }) => new Player(address, TOKEN));
  });

  afterAll(async () => {
    for (const player of players) player.close();
    await Promise.all(servers.map((server) => server.stop()));
  });

  it.each([...FILES, 'token'])('%s is answered as by Consul', async (name) => {
    const pair = name === 'token' ? players.slice(2) : players.slice(0, 2);
    const script = readFileSync(new URL(`./script/${name}.txt`, import.meta.url), 'utf8');
    const found: Mismatch[] = [];
    for (const step of readScript(`${name}.txt`, script)) {
      const [consul, ours] = await Promise.all(pair.map((player) => player.play(step)));
      if (consul === undefined || ours === undefined) continue;
      const answers = `  consul ${JSON.stringify(consul)}\n  ours   ${JSON.stringify(ours)}`;
      transcript.push(`${step.where} ${step.text}\n${answers}\n`);
      found.push(...mismatchesOf(step, consul, ours));
    }
    mismatches.push(...found);
    const surprises = found.filter((each) => !CASES.some((known) => explains(known, each)));
    expect(surprises.map(show).join('\n')).toBe('');
  });

  it('has no difference on its list that is gone', () => {
    const file = process.env.LOCKSTEP_TRANSCRIPT;
    if (file !== undefined) writeFileSync(file, transcript.join(''));
    const listed = DIFFERENCES.map(({ reason, cases }) => {
      const found = mismatches.filter((each) => cases.some((known) => explains(known, each)));
      return { reason, count: new Set(found.map(({ step }) => step)).size };
    });
    const notable = mismatches.filter(({ part }) => !EXTRA_HEADERS.includes(part));
    const different = new Set(notable.map(({ step }) => step)).size;
    const lines = listed.map(({ reason, count }) => `${String(count).padStart(4)} ${reason}`);
    const head = `${transcript.length} requests; ${different} differ in more than ${EXTRA_HEADERS}`;
    console.log([head, ...lines].join('\n'));
    expect(CASES.filter((known) => !mismatches.some((each) => explains(known, each)))).toEqual([]);
  });
});

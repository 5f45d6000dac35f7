import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ETCD, ETCD_NEWEST, type EtcdTarget, startOurs, startReference } from '../etcd-targets.ts';
import { DIFFERENCES, type Difference } from './differences.ts';
import { Player } from './player.ts';
import { type Line, readScript } from './steps.ts';

/**
 * The script of `script/` against the newest etcd, Debian's, and us, line by line on fresh stores.
 * What we answer is what the newest etcd answers; on the lines of `differences.ts`, where the two
 * disagree, it is what Debian's answers, or has its form. Those lines are printed.
 * LOCKSTEP_TRANSCRIPT names a file for all answers of all three.
 */

const FOLDER = new URL('./script/', import.meta.url);
/** In this order on one store; the first finds it new. */
const FILES = [
  'kv.txt',
  'txn.txt',
  'watch.txt',
  'lease.txt',
  'recipes.txt',
  'http.txt',
  'maintenance.txt',
  'auth.txt',
];
const required = process.env.CI !== undefined;

interface Played {
  readonly line: Line;
  readonly newest: string;
  /** Undefined where the line is not for it. */
  readonly old: string | undefined;
  readonly ours: string;
}

const show = ({ line, newest, old, ours }: Played): string =>
  `${line.where} ${line.text}\n  etcd   ${newest}\n  etcd-  ${old}\n  ours   ${ours}`;

const explains = ({ line, etcd, inOldForm }: Difference, played: Played): boolean =>
  line.test(played.line.text) &&
  etcd.test(played.newest) &&
  played.ours === (inOldForm?.(played.newest) ?? played.old);

describe.runIf((ETCD && ETCD_NEWEST) || required)('the script of etcd requests', () => {
  let targets: EtcdTarget[] = [];
  let players: Player[] = [];
  const all: Played[] = [];

  beforeAll(async () => {
    targets = await Promise.all([startReference(ETCD_NEWEST), startReference(ETCD), startOurs()]);
    players = targets.map(({ endpoints }) => new Player(endpoints));
  });

  afterAll(async () => {
    for (const player of players) player.close();
    await Promise.all(targets.map((target) => target.close()));
  });

  it.each(FILES)('%s is answered as by etcd', async (file) => {
    const [newest, old, ours] = players;
    const surprises: string[] = [];
    for (const line of readScript(file, readFileSync(new URL(file, FOLDER), 'utf8'))) {
      const answers = await Promise.all([
        newest!.play(line),
        line.since === '' ? old!.play(line) : undefined,
        ours!.play(line),
      ]);
      const played = { line, newest: answers[0], old: answers[1], ours: answers[2] };
      all.push(played);
      const known = DIFFERENCES.some((difference) => explains(difference, played));
      if (played.ours !== played.newest && !known) surprises.push(show(played));
    }
    expect(surprises.join('\n')).toBe('');
  });

  it('has no difference on its list that is gone', () => {
    const transcript = process.env.LOCKSTEP_TRANSCRIPT;
    if (transcript !== undefined) writeFileSync(transcript, `${all.map(show).join('\n')}\n`);
    const different = all.filter(({ newest, ours }) => newest !== ours);
    const since = all.filter(({ newest, old }) => old !== undefined && old !== newest);
    const listed = DIFFERENCES.map((difference) => ({
      reason: difference.reason,
      lines: different.filter((played) => explains(difference, played)),
    }));
    const likeOld = ({ old, ours }: Played): boolean => old === ours;
    const report = [
      `${all.length} operations, ${different.length} differences from the newest etcd,` +
        ` ${different.filter(likeOld).length} of them the very answer of 3.4` +
        ` (which itself differs from the newest in ${since.length})`,
      ...listed.flatMap(({ reason, lines }) => [`\n${reason}`, ...lines.map(show)]),
    ];
    console.log(report.join('\n'));
    for (const { reason, lines } of listed) expect(lines.some(likeOld), reason).toBe(true);
  });
});

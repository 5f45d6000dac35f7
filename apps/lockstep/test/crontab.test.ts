import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { readCrontab } from '../src/commands/locks/crontab/read.ts';

const directory = mkdtempSync(join(tmpdir(), 'lockstep-crontab-'));
afterAll(() => rmSync(directory, { recursive: true }));

function read(content: string | Buffer, flags = {}) {
  const file = join(directory, 'crontab');
  writeFileSync(file, content);
  const defaults = { endpoints: '', ttl: 10_000, timeZone: 'UTC', dryRun: true } as const;
  const { lines, errors, warnings } = readCrontab(file, { ...defaults, ...flags });
  const jobs = lines.map(({ launch, schedule, ...line }) => ({ ...line, when: schedule.text }));
  const notes = (all: string[]) => all.map((note) => note.replace(file, ''));
  return { lines, jobs, errors: notes(errors), warnings: notes(warnings) };
}

const SAMPLE = `# Nächtliche Läufe
CRON_TZ = "Europe/Berlin"
30 2 * * MON-FRI cd /srv && DB=secret ./bin/backup.sh --full
CRON_TZ=
# lockstep: name=report time-limit=1h attempts=3
@daily -n date +\\%F | ./send%Dear Jö,%%100\\%
-@every 90m true
`;

it('reads times, zones, comments and input', () => {
  expect(read(SAMPLE, { prefix: 'shop/' })).toMatchObject({
    errors: [],
    jobs: [
      // A change of this hash would rename every job of every user.
      { number: 3, name: 'shop/backup.sh-0b8d883c', when: '30 2 * * mon-fri Europe/Berlin' },
      {
        name: 'shop/report',
        when: '0 0 * * * UTC',
        command: 'date +%F | ./send',
        input: 'Dear Jö,\n\n100%\n',
        terms: { timeLimit: 3_600_000, attempts: 3 },
      },
      { when: 'every 5400000 ms', command: 'true' },
    ],
  });
});

it.each([
  ['a byte order mark', `\ufeff${SAMPLE}`],
  ['CRLF', SAMPLE.replaceAll('\n', '\r\n')],
  ['UTF-16', Buffer.from(`\ufeff${SAMPLE}`, 'utf16le')],
  ['no final newline', SAMPLE.trimEnd()],
  ['indentation and spaces at the ends', SAMPLE.replaceAll('\n', ' \t\n  ')],
  [
    'non-breaking spaces in the time',
    SAMPLE.replace('30 2 * * MON-FRI ', '30\xa02\t*  *\xa0mon-fri\xa0'),
  ],
])('gives the same jobs for a file with %s', (_, content) => {
  expect(read(content).jobs).toEqual(read(SAMPLE).jobs);
});

it('keeps a name and a random time when other lines change', () => {
  const line = '0~59 ~ * * * ./tidy';
  const [{ name, when }] = read(line).jobs;
  expect(when).toMatch(/^\d+ \d+ \* \* \* UTC$/);
  expect(read(`A=1\n1 1 * * * ./tidy\n${line}`).jobs[1]).toMatchObject({ name, when });
  const many = Array.from({ length: 40 }, (_, at) => `6~8 * * * * ./job ${at}`).join('\n');
  expect(new Set(read(many).jobs.map((job) => job.when[0]))).toEqual(new Set('678'));
});

it('gives each line the variables above it', () => {
  const { lines } = read(`HOME=/\nA = b c \n'B'=' $A '\nLOGNAME=x\n@daily one\nA=\n@daily two`);
  const [first, second] = lines.map((line) => line.launch().env!);
  expect([first.A, first.B, second.A]).toEqual(['b c', ' $A ', '']);
  expect(first.LOGNAME).toBe(lines[0].user);
});

it.each([
  ['\n@reboot ./start', /^:2: @reboot .* service/],
  ['0 0 30 2 * true', /^:1: .* matches no date/],
  ['* * * * *', /^:1: it has no command/],
  ['* * * * ./job now', /^:1: .* as the weekday/],
  ['*/5 * * * * * ./job', /^:1: .* five fields.*@every/],
  ['0 0 9 * * MON-FRI ./job', /^:1: .* five fields/],
  ['@every 1ms true', /^:1: every must be/],
  ['@daily -q true', /^:1: .* only -n/],
  ['export A=1', /^:1: it is no comment/],
  ['A="open', /^:1: end the value of A/],
  ['MLS_LEVEL=SystemHigh', /^:1: no SELinux level/],
  ['@daily one\nCRON_TZ=Europe/Rome 0 2 * * * two', /^:2: write only a zone after CRON_TZ=/],
  ['TZ=UTC @daily one\n@daily two', /^:1: write only a zone after TZ=/],
  ['CRON_TZ=CST\n@daily true', /^:2: timeZone must be/],
  ['@daily rm\xa0-r old', /^:1: .* U\+00A0/],
  [Buffer.from('# ä\n@daily cat ä', 'latin1'), /^:2: .* UTF-8/],
  ['@daily true\n@daily  true', /^:2: line 1 is also true-\w+; name one/],
  ['# lockstep: name=a\n#@daily old\n@daily other', /^:1: put this comment directly above/],
  ['# lockstep: name=a/b\n@daily true', /^:1: name must be/],
  ['# lockstep: nmae=a\n@daily true', /^:1: 'nmae=a' is none of/],
  ['# lockstep: missed=some\n@daily true', /^:2: missed must be/],
  ['@daily root true; rm -r old', /^:1: 'root' is a user; give --system/],
  ['# nothing\n', /^: it has no job/],
])('refuses %j', (content, message) => {
  expect(read(content).errors).toEqual([expect.stringMatching(message)]);
});

it("never takes the machine's zone", () => {
  expect(read('@daily true', { timeZone: undefined }).errors[0]).toMatch(/^:1: it has no zone/);
});

it('refuses a user that this machine lacks, of which a dry run only warns', () => {
  const [line, note] = ['@daily no-such-user true', [expect.stringMatching(/^:1: .* no user/)]];
  expect(read(line, { system: true, dryRun: undefined }).errors).toEqual(note);
  expect(read(line, { system: true })).toMatchObject({ errors: [], warnings: note });
});

it('warns where a % has cut a command short', () => {
  const { errors, warnings } = read('HOME=/\n@daily date +\\%F\n@daily rm -r /tmp/day-%d');
  expect([errors, warnings]).toEqual([[], [expect.stringMatching(/^:3: .* first %.* \\%/)]]);
});

it('warns that it sends no mail', () => {
  const { errors, warnings } = read('HOME=/\nMAILTO=""\nMAILTO=ops\n@daily true');
  expect([errors, warnings]).toEqual([[], [expect.stringMatching(/^:3: no mail is sent/)]]);
});

// What every client promises of a scheduled job. A planted record stands for an outage, or for an
// instance with another clock.
import { describe, expect, it } from 'vitest';
import { useMember } from '../../../packages/client/test/harness.ts';
import { type JobOptions, RECIPE_LANGUAGES, type Turn } from './programs.ts';
import { useStage } from './stage.ts';

const member = useMember();
const [HOUR, DAY] = [3_600_000, 86_400_000];
const returns = (count: number) => Array(count).fill('return');

/** A daily schedule whose last due time was 11 to 12 hours ago, so that none comes in a test. */
const LAST = Math.floor((Date.now() - 11 * HOUR) / HOUR) * HOUR;
const DAILY = { cron: `0 ${new Date(LAST).getUTCHours()} * * *`, timeZone: 'UTC' };

const TIMES: [string, string, string, string[]][] = [
  [
    '30 2 * * *',
    'Europe/Berlin',
    '2025-03-29T00:00',
    ['03-29T01:30', '03-30T01:30', '03-31T00:30'],
  ],
  ['30 2 * * *', 'Europe/Berlin', '2025-03-30T01:10', ['03-30T01:30', '03-31T00:30']],
  [
    '30 2 * * *',
    'Europe/Berlin',
    '2025-10-25T00:00',
    ['10-25T00:30', '10-26T00:30', '10-27T01:30'],
  ],
  [
    '15,45 2,3 * * *',
    'Europe/Berlin',
    '2025-03-30T00:00',
    ['03-30T01:15', '03-30T01:45', '03-31T00:15'],
  ],
  [
    '*/30 * * * *',
    'America/New_York',
    '2025-11-02T05:00',
    ['11-02T05:30', '11-02T06:00', '11-02T06:30', '11-02T07:00'],
  ],
  ['@daily', 'America/Santiago', '2025-09-06T00:00', ['09-06T04:00', '09-07T04:00', '09-08T03:00']],
  ['15 2 * * *', 'Australia/Lord_Howe', '2025-10-04T00:00', ['10-04T15:45', '10-05T15:15']],
  [
    ' 0  9 13 * FRI',
    'Asia/Kathmandu',
    '2025-01-09T00:00',
    ['01-10T03:15', '01-13T03:15', '01-17T03:15'],
  ],
  [
    '0 0 * * 5-7',
    'UTC',
    '2025-01-01T00:00',
    ['01-03T00:00', '01-04T00:00', '01-05T00:00', '01-10T00:00'],
  ],
  ['0 0 * * sat-sun', 'UTC', '2025-01-01T00:00', ['01-04T00:00', '01-05T00:00', '01-11T00:00']],
  ['0 0 * * 0,sat', 'UTC', '2025-01-01T00:00', ['01-04T00:00', '01-05T00:00', '01-11T00:00']],
  [
    '0 0 31 jan-jun/2,aug *',
    'UTC',
    '2025-01-01T00:00',
    ['01-31T00:00', '03-31T00:00', '05-31T00:00', '08-31T00:00'],
  ],
  [
    '0 0 1,31 * *',
    'UTC',
    '2025-02-01T00:00',
    ['03-01T00:00', '03-31T00:00', '04-01T00:00', '05-01T00:00'],
  ],
];

const WRONG: JobOptions[] = [
  {},
  { every: 999 },
  { every: 1000, ...DAILY },
  { cron: '0 3 * * *' },
  ...['Mars/Olympus', 'Local', 'CST', '+02:00', ''].map((timeZone) => ({ ...DAILY, timeZone })),
  ...[
    '',
    '* * * *',
    '0 0 3 * * *',
    '60 * * * *',
    '0 24 * * *',
    '0 0 0 * *',
    '0 0 * * 8',
    '5-1 * * * *',
  ]
    .concat(
      '0 0 30 2 *',
      '*/0 * * * *',
      '*/90 * * * *',
      '5/10 * * * *',
      '0 0 L * *',
      '0 0 ? * mon',
      '0 0 */2 * mon',
      '@reboot',
    )
    .map((cron) => ({ cron, timeZone: 'UTC' })),
  { every: 1000, attempts: -1 },
  { every: 1000, backoff: -1 },
];

describe.each(RECIPE_LANGUAGES)('a job in $language', ({ command }) => {
  let name: string;
  const { connect, queued, remove } = useStage(command, member, (next) => {
    name = next;
  });
  const [key, lock] = [() => `${name}.job/record`, () => `${name}.job/run`];
  const plant = (after: number, more = {}, { cron, timeZone } = DAILY) =>
    member.put(
      key(),
      JSON.stringify({ schedule: `${cron} ${timeZone}`, after, next: after + 1, ...more }),
    );
  async function recorded(state: object) {
    const reader = await member.connect();
    const read = async () => JSON.parse(`${await reader.get(key())}`);
    await expect.poll(read).toMatchObject(state);
    return read();
  }
  const start = async (options: JobOptions = {}) =>
    (await connect()).schedule({ ...DAILY, ...options });
  const reach = (turns: () => Promise<Turn[]>, expected: Partial<Turn>[]) =>
    expect.poll(turns).toMatchObject(expected);

  it('runs each due time on one instance, with rising tokens, and records it', async () => {
    await plant(LAST - 20 * DAY);
    const options = { missed: 'all', endings: returns(20), owner: 'web-1' } as const;
    const calls = await Promise.all([start(options), start(options), start(options)]);
    const { last } = await recorded({ after: LAST, next: LAST + DAY, last: { due: LAST } });
    const turns = (await Promise.all(calls.map((call) => call.turns()))).flat();
    turns.sort((a, b) => a.token - b.token);
    expect(turns.map(({ subject }) => (LAST - subject) / DAY)).toEqual(
      [...Array(20).keys()].reverse(),
    );
    expect(new Set(turns.map(({ token }) => token)).size).toBe(20);
    const { token } = turns.at(-1)!;
    const times = { startedAt: expect.any(Number), endedAt: expect.any(Number) };
    const outcome = 'succeeded';
    expect(last).toEqual({
      due: LAST,
      attempt: 1,
      failures: 0,
      outcome,
      owner: 'web-1',
      token,
      ...times,
    });
  });

  it('begins with the first time after its first start, and never runs early', async () => {
    const before = Date.now();
    const call = (await connect()).schedule({ every: 1000, missed: 'all' });
    await reach(call.turns, [{ flags: 'valid', attempt: 1 }]);
    const { run } = await recorded({ schedule: 'every 1000 ms', run: { outcome: 'running' } });
    expect(run.due % 1000).toBe(0);
    expect(run.due).toBeGreaterThan(before);
    expect(run.startedAt).toBeGreaterThanOrEqual(run.due);
  });

  it('runs only the latest of years of missed times by default', async () => {
    await plant(LAST - 2000 * DAY);
    const call = await start({ endings: returns(2) });
    await recorded({ last: { due: LAST } });
    await reach(call.turns, [{ subject: LAST }]);
  });

  it('runs no missed time if asked', async () => {
    await plant(LAST - 3 * DAY);
    const call = await start({ missed: 'none' });
    await recorded({ after: LAST, next: LAST + DAY });
    expect(await call.turns()).toEqual([]);
  });

  it('does not repeat what an instance with a faster clock has run', async () => {
    const after = (Math.floor(Date.now() / 1000) + 1) * 1000;
    await plant(after, { schedule: 'every 1000 ms' });
    const call = (await connect()).schedule({ every: 1000, missed: 'all' });
    await reach(call.turns, [{ subject: after + 1000 }]);
  });

  it('takes on a new schedule without running what it would have missed', async () => {
    await plant(LAST - 5 * DAY, { schedule: '0 0 1 1 * UTC', next: LAST + 9 * DAY });
    const call = await start({ missed: 'all' });
    await recorded({ schedule: `${DAILY.cron} UTC`, next: LAST + DAY });
    expect(await call.turns()).toEqual([]);
  });

  it('goes on catching up when an instance with another schedule joins', async () => {
    await plant(LAST - 3 * DAY);
    const call = await start({ missed: 'all' });
    await reach(call.turns, [{ subject: LAST - 2 * DAY }]);
    const inHalfAYear = ((new Date().getUTCMonth() + 6) % 12) + 1;
    await start({ cron: `0 0 1 ${inHalfAYear} *` });
    await queued(2, lock());
    await call.end();
    await reach(call.turns, [{ subject: LAST - 2 * DAY }, { subject: LAST - DAY }]);
  });

  it.each(TIMES)('follows %j in %s from %s', async (cron, timeZone, from, times) => {
    await plant(Date.parse(`${from}Z`), { schedule: 'another' });
    const options = { cron, timeZone, missed: 'all', endings: returns(times.length - 1) } as const;
    const expected = times.map((time) => ({ subject: Date.parse(`2025-${time}Z`) }));
    await reach((await start(options)).turns, expected);
  });

  it('refuses a wrong schedule at the call', async () => {
    const client = await connect();
    for (const options of WRONG) {
      await client
        .schedule(options)
        .endsWith('invalid')
        .catch((cause) => {
          throw new Error(JSON.stringify(options), { cause });
        });
    }
    expect(await client.list(name)).toEqual([]);
  });

  it('refuses a record that it does not understand, and leaves it', async () => {
    await member.put(key(), '{"after":"yesterday"}');
    await (await start()).endsWith('RefusedError');
    await recorded({ after: 'yesterday' });
  });

  it('repeats a run whose holder is lost, and does not count what that holder returns', async () => {
    await plant(LAST - DAY);
    const first = await start({ onStop: 'stay' });
    await reach(first.turns, [{ subject: LAST, attempt: 1 }]);
    const second = await start({ missed: 'none', attempts: 1 });
    await queued(2, lock());
    await remove(0, lock());
    await reach(second.turns, [{ subject: LAST, attempt: 2, flags: 'valid' }]);
    await reach(first.turns, [{ flags: 'stopping signal' }]);
    await first.end();
    await queued(2, lock());
    await second.end();
    const [{ token }] = (await second.turns()) as [Turn];
    await recorded({ last: { due: LAST, outcome: 'succeeded', token, failures: 0 } });
    await queued(0, lock());
    expect(await first.turns()).toHaveLength(1);
  });

  it('tries failed work again after a back-off, and goes on after the last attempt', async () => {
    await plant(LAST - 2 * DAY);
    const before = Date.now();
    const endings = ['throw', 'throw', 'throw'] as const;
    const call = await start({ missed: 'all', attempts: 3, backoff: 100, endings });
    const tries = [1, 2, 3].map((attempt) => ({ subject: LAST - DAY, attempt }));
    await reach(call.turns, [...tries, { subject: LAST, attempt: 1 }]);
    const { last } = await recorded({ last: { due: LAST - DAY, outcome: 'failed', failures: 3 } });
    expect(last.startedAt - before).toBeGreaterThanOrEqual(290);
  });

  it('abandons a run that has killed ten holders', async () => {
    const run = { due: LAST - DAY, attempt: 11, failures: 1, outcome: 'running' };
    await plant(run.due, { run: { ...run, owner: 'gone', token: 1, startedAt: run.due } });
    await reach((await start()).turns, [{ subject: LAST, attempt: 1 }]);
    await recorded({ last: { due: run.due, outcome: 'abandoned', owner: 'gone' } });
  });

  it.each([
    ['return', { last: { outcome: 'succeeded' } }],
    ['throw', { run: { outcome: 'running', failures: 0 } }],
  ] as const)('lets work finish at a close, and records a %s', async (ending, state) => {
    await plant(LAST - DAY);
    const client = await connect();
    const call = client.schedule({ ...DAILY, onStop: 'stay' });
    await reach(call.turns, [{ flags: 'valid' }]);
    const closing = client.close();
    await reach(call.turns, [{ flags: 'stopping valid' }]);
    await call.end(ending);
    await closing;
    await call.endsWith('ok');
    await recorded(state);
    await queued(0, lock());
  });

  it('ends a sleeping call that is cancelled', async () => {
    const call = await start();
    await recorded({ next: LAST + DAY });
    await call.cancel();
    await call.endsWith('ok');
  });

  it('starts in an outage, and records a run that ends in another', async () => {
    await plant(LAST - DAY);
    const wire = await member.wire();
    wire.reset('refuse');
    const client = await connect({ endpoints: wire.address, lazy: true, timeout: 1000 });
    const call = client.schedule(DAILY);
    const retries = async () => {
      const { connections } = wire;
      await expect.poll(() => wire.connections).toBeGreaterThan(connections + 1);
      wire.reset();
    };
    await retries();
    await reach(call.turns, [{ flags: 'valid' }]);
    wire.reset('refuse');
    await call.end();
    await retries();
    await recorded({ last: { due: LAST, attempt: 1, outcome: 'succeeded' } });
  });
});

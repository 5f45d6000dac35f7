// One job and one group, with an instance in each language at once.
import { afterAll, afterEach, expect, it } from 'vitest';
import { useMember } from '../../../packages/client/test/harness.ts';
import { LANGUAGES, Program } from './programs.ts';
import { heldBy, settle } from './shares.ts';

const member = useMember();
const programs = LANGUAGES.map(({ command }) => new Program(command));
const connectAll = (name: string) =>
  Promise.all(programs.map((program) => program.connect(name, { endpoints: member.address })));

afterEach(() => Promise.all(programs.map((program) => program.cleanUp())));
afterAll(async () => {
  expect((await Promise.all(programs.map((program) => program.stop()))).join('')).toBe('');
});

it('passes a job from language to language, through a change of the clocks', async () => {
  const [cron, timeZone, after] = ['30 2 * * *', 'Europe/Berlin', Date.UTC(2025, 2, 28)];
  const record = { schedule: `${cron} ${timeZone}`, after, next: after + 1 };
  await member.put('report.job/record', JSON.stringify(record));
  const clients = await connectAll('report');
  const calls = [];
  for (const client of clients) {
    calls.push(client.schedule({ cron, timeZone, missed: 'all', backoff: 1 }));
    await expect.poll(() => member.queue('report.job/run')).toHaveLength(calls.length);
  }
  // Each language finishes a run. Then the first fails, and the second tries again.
  const seen: string[] = [];
  for (const [round, ending] of [
    ...calls.map(() => 'return' as const),
    'throw' as const,
  ].entries()) {
    const call = calls[round % calls.length]!;
    await expect.poll(() => heldBy(call)).toHaveLength(1);
    await expect.poll(() => member.queue('report.job/run')).toHaveLength(calls.length);
    seen.push(new Date((await heldBy(call))[0]!.subject).toISOString().slice(5, 16));
    await call.end(ending);
  }
  const days = ['03-28T01', '03-29T01', '03-30T01', '03-31T00', '04-01T00', '04-02T00', '04-03T00'];
  expect(seen).toEqual(days.slice(0, seen.length).map((day) => `${day}:30`));
  await expect.poll(() => heldBy(calls[1 % calls.length]!)).toMatchObject([{ attempt: 2 }]);
  await Promise.all(calls.map((call) => call.cancel()));
});

it('shares partitions among all languages, as each of them leaves', async () => {
  const clients = await connectAll('orders');
  const calls = clients.map((client, at) =>
    client.share({ partitions: 23, value: LANGUAGES[at]!.language }),
  );
  let before = await settle(calls, 23);
  const listed = await clients[0]!.instances();
  expect(listed.map(({ value }) => value).sort()).toEqual(
    LANGUAGES.map(({ language }) => language).sort(),
  );
  for (const client of clients) expect(await client.instances()).toEqual(listed);
  while (calls.length > 1) {
    const { length } = await heldBy(calls.shift()!);
    await clients.shift()!.close();
    const tokens = await settle(calls, 23);
    expect(tokens.filter((token, at) => token !== before[at])).toHaveLength(length);
    before = tokens;
  }
});

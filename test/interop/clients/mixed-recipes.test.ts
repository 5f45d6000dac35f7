// One job and one group, with an instance in each language at once.
// @module-tag release
import { afterAll, afterEach, expect, it } from 'vitest';
import { useMember } from '../../../packages/client/test/harness.ts';
import { DAILY, jobKeys, LAST } from '../../../packages/client/test/jobs.ts';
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

it('passes a run from language to language, as each of them stops', async () => {
  const { miss, recorded } = jobKeys(member, () => 'report');
  await miss();
  const clients = await connectAll('report');
  const calls = clients.map((client) => client.schedule({ ...DAILY, onStop: 'stay' }));
  await expect.poll(() => member.queue('report.job/instances')).toHaveLength(calls.length);
  for (let attempt = 1; calls.length > 0; attempt++) {
    const held = () => Promise.all(calls.map(heldBy));
    await expect
      .poll(async () => (await held()).flat())
      .toMatchObject([{ subject: LAST, attempt }]);
    const [call] = calls.splice(
      (await held()).findIndex(({ length }) => length > 0),
      1,
    );
    await call!.cancel();
    await expect.poll(() => heldBy(call!)).toEqual([]);
    await call!.end('throw');
    await call!.endsWith('ok');
  }
  await recorded(...clients.map(() => ({ outcome: 'stopped' as const })));
});

it('shares partitions among all languages, as each of them leaves', async () => {
  const clients = await connectAll('orders');
  const calls = clients.map((client, at) =>
    client.share({ partitions: 23, value: LANGUAGES[at]!.language }),
  );
  // Until all have earned their shares, more may move than an exit needs.
  const answers = async () =>
    (await member.queue('orders.group/reports')).map(({ value }) => JSON.parse(`${value}`).answer);
  await expect.poll(answers).toEqual(calls.map(() => 3));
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

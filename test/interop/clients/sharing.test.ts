// All clients, and those of the last release, share each lock and semaphore.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { useMember } from '../../../packages/client/test/harness.ts';
import { PREVIOUS, previousBuild } from '../../support/previous-build.ts';
import { PYTHON } from '../../support/python-client.ts';
import { isLong } from '../../support/rounds.ts';
import { run } from '../../support/tarballs.ts';
import { TOOLS } from '../../support/tools.ts';
import { LANGUAGES, NODE, Program } from './programs.ts';

const member = useMember();
const { main } = previousBuild();

/** The release's Python, Go and Java clients, each in its own program. They have only locks. */
async function releasedLockers(clone: string): Promise<string[][]> {
  const sources = `PYTHONPATH=${join(clone, 'clients/python/src')}`;
  const folder = join(clone, 'test/interop/clients');
  const python = ['env', sources, PYTHON, join(folder, 'program.py'), 'threads'];
  if (!isLong) return existsSync(PYTHON) ? [python] : [];
  const built = join(TOOLS, `clients-${PREVIOUS}`);
  const [jars, classes] = [join(built, 'lockstep-java'), join(built, 'lockstep-java-scenarios')];
  if (!existsSync(join(classes, 'Scenarios.class'))) {
    await run(folder, 'env', `LOCKSTEP_TOOLS=${built}`, 'bash', 'build.sh');
  }
  const java = ['java', '-cp', `${jars}/*:${classes}/*:${classes}`, 'Scenarios'];
  return [python, [join(built, 'go-scenarios')], java];
}

describe.runIf(main)(`with the clients of ${PREVIOUS}`, () => {
  let [complete, lockers]: Program[][] = [[], []];
  beforeAll(async () => {
    const clone = join(main!, '../../../..');
    const node = ['env', `CLIENT=${join(clone, 'packages/client/dist/index.js')}`, ...NODE];
    lockers = (await releasedLockers(clone)).map((command) => new Program(command));
    complete = [...LANGUAGES.map(({ command }) => command), node].map((one) => new Program(one));
  }, 900_000);
  afterEach(() => Promise.all([...complete, ...lockers].map((program) => program.cleanUp())));
  afterAll(() => Promise.all([...complete, ...lockers].map((program) => program.stop())));

  type Client = Awaited<ReturnType<Program['connect']>>;
  type Call = ReturnType<Client['lock']>;

  /** Each program joins twice, so that it has each of its neighbours before it once. */
  async function queue(
    name: string,
    programs: Program[],
    ask: (client: Client, at: number) => Call,
  ) {
    const calls: Call[] = [];
    for (const program of [...programs, ...programs.toReversed()]) {
      const length = (await member.queue(name)).length;
      calls.push(ask(await program.connect(name, { endpoints: member.address }), calls.length));
      await expect.poll(() => member.queue(name)).toHaveLength(length + 1);
    }
    return calls;
  }

  async function takeTurns(calls: Call[], holders: number): Promise<void> {
    for (let last = 0; calls.length > 0; await calls.shift()!.endsWith('ok')) {
      const [token] = await Promise.all(calls.slice(0, holders).map((call) => call.holds()));
      expect(token).toBeGreaterThan(last);
      last = token!;
      for (const waiter of calls.slice(holders)) expect((await waiter.seen()).tokens).toEqual([]);
    }
  }

  it('a lock has one holder', async () => {
    await takeTurns(await queue('one', [...complete, ...lockers], (client) => client.lock()), 1);
  });

  it('a semaphore has as many holders as permits, and none beside a lock', async () => {
    const locks = await queue('pool', lockers, (client) => client.lock());
    const permits = await queue('pool', complete, (client) => client.semaphore(2));
    for (const waiter of permits) expect((await waiter.seen()).tokens).toEqual([]);
    await takeTurns(locks, 1);
    await takeTurns(permits, 2);
  });

  it('several locks exclude each of their names, in any order', async () => {
    const names = (at: number) => (at % 2 ? ['both', `own-${at}`] : [`own-${at}`, 'both']);
    const several = await queue('both', complete, (client, at) => client.locks(names(at)));
    await takeTurns([...several, ...(await queue('both', lockers, (client) => client.lock()))], 1);
  });
});

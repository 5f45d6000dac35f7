// @module-tag release

import { once } from 'node:events';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { spawnTied } from '../support/processes.ts';
import { Redis } from '../support/redis.ts';
import { isLong } from '../support/rounds.ts';
import { testsWith } from '../support/tools.ts';
import { until } from '../support/until.ts';
import { Fleet } from './redis/fleet.ts';
import { LOCK_LIBRARIES, LockClient, type LockLibrary } from './redis/lock-client.ts';
import { Link, OldRedis, STEPS } from './redis/old-server.ts';

/** A fleet moves from a real Redis to three members, by the commands of the guide. */

const WITHIN_MS = 120_000;
const SECRET = 'secret-of-the-old-server';
/** The first two come with `npm ci`, so the lock is contended whatever else is installed. */
const NAMES = ['ioredis', 'redlock 5', 'redis-py', 'redsync', ...(isLong ? ['Redisson'] : [])];
const LIBRARIES = LOCK_LIBRARIES.filter(({ name }) => NAMES.includes(name));

/**
 * After a timeout, redis-py sends `SET NX` again and takes its own key for another holder's, with
 * any server. The lock is then stuck for its whole lease, so clients with long leases must wait.
 */
const withoutTimeout = (library: LockLibrary): LockLibrary => ({
  ...library,
  command: ['env', 'NO_READ_TIMEOUT=1', ...library.command],
});

describe.runIf(testsWith('redis-server'))('import redis', () => {
  let cluster: Cluster;
  let old: OldRedis;
  let link: Link;
  let fleet: Fleet;

  const addresses = (port: 'admin' | 'redis') =>
    cluster.members.map(({ ports }) => `127.0.0.1:${ports[port]}`);

  function start(...words: string[]) {
    const args = [MAIN, ...words];
    const password = words.includes('mover') ? SECRET : '';
    const own = {
      NO_COLOR: '1',
      REDISCLI_AUTH: password,
      LOCKSTEP_ADMIN: addresses('admin').join(),
    };
    const env = { ...process.env, ...own };
    const child = spawnTied(process.execPath, args, { env, stdio: ['ignore', 'pipe', 'pipe'] });
    const command = { child, text: '' };
    for (const stream of [child.stdout!, child.stderr!]) {
      stream.on('data', (bytes) => {
        command.text += bytes;
      });
    }
    const ended = once(child, 'close').then(([code]) => ({ code, text: command.text }));
    return Object.assign(command, { ended });
  }

  const run = (...words: string[]) => start(...words).ended;
  const move = (...flags: string[]) =>
    start('import', 'redis', `127.0.0.1:${link.port}`, '--source-user', 'mover', ...flags);
  const says = (code: number, text: RegExp) => ({ code, text: expect.stringMatching(text) });

  async function phase(): Promise<string> {
    const { ports } = await cluster.leader();
    const url = `http://127.0.0.1:${ports.admin}/api/redis/forwarding?linearizable`;
    const view = (await (await fetch(url)).json()) as { phase: string; fenced?: string[] };
    return view.fenced?.length ? 'undoing' : view.phase;
  }

  beforeAll(async () => {
    const lines = [`user mover on >${SECRET} ~* &* +@all`];
    [cluster, old] = await Promise.all([Cluster.start(), OldRedis.start({ lines })]);
    link = await Link.to(old.port);
  });

  afterAll(async () => {
    await fleet?.stop();
    link.close();
    await Promise.all([cluster.stop(), old.close()]);
  });

  it('moves a fleet one process at a time, and loses no update', async () => {
    fleet = new Fleet(600_000);
    await Promise.all(
      LIBRARIES.map((one) => fleet.add(withoutTimeout(one), `127.0.0.1:${old.port}`)),
    );
    await fleet.progress();
    const forgotten = await Redis.open(old.port);
    await forgotten.call('CLIENT', 'SETNAME', 'forgotten');
    expect(await move('--forward').ended).toEqual(says(0, /still go.* directly: .*\(forgotten\)/));
    const [status, ...refused] = await Promise.all([
      run('status'),
      run('bridge', 'add', 'row'),
      run('put', 'row', 'x', '--protocol', 'redis'),
      run('import', 'redis', `127.0.0.1:${old.port}`, '--redis', addresses('redis')[0]!),
    ]);
    expect(status).toEqual(says(0, /Redis clients are forwarded to .*\(forgotten\)/));
    for (const { text } of refused) expect(text).toMatch(/forwards to another/);
    const waiting = move('--cut-over', '--timeout', '60s');
    await fleet.redeploy(addresses('redis'));
    await until(() => /Waiting.*\(forgotten\)/.test(waiting.text), WITHIN_MS);
    const isListed = async () =>
      /\(forgotten\).*\[redis-forwarding]/.test((await run('doctor')).text);
    await until(isListed, WITHIN_MS);
    const redisson = LIBRARIES.find(({ name }) => name === 'Redisson');
    const pair = await Promise.all(
      (redisson ? addresses('redis').slice(1) : []).map((at) => LockClient.start(redisson!, at)),
    );
    await pair[0]?.ask('acquire report 600000');
    const woken = pair[1]?.ask('await report 600000');
    const channel = 'redisson_lock__channel:{report}';
    const isAwaited = async () => String(await old.call('PUBSUB', 'CHANNELS')).includes(channel);
    if (redisson) await until(isAwaited, WITHIN_MS);

    await fleet.whileHeld(async () => {
      forgotten.close();
      expect(await waiting.ended).toEqual(
        says(0, /taken over .* with [12] key.*\n.*refuses writes/),
      );
    });
    await fleet.progress();
    await fleet.stop();
    expect([...fleet.holds.violations(), ...fleet.failures]).toEqual([]);
    expect(await old.takesWrites()).toBe(false);
    await pair[0]?.ask('release report');
    if (redisson) expect(await woken).toBe('yes');
    for (const client of pair) client.kill();

    const outputs = cluster.members.map(({ output }) => output).join();
    expect(outputs).toMatch(/Audit: cut over from Redis/);
    const files = readdirSync(cluster.directory, { recursive: true, encoding: 'utf8' })
      .map((name) => join(cluster.directory, name))
      .filter((path) => statSync(path, { throwIfNoEntry: false })?.isFile());
    const holds = (text: string) => files.some((path) => readFileSync(path).includes(text));
    expect([holds('"hasLogin"'), holds(SECRET), outputs.includes(SECRET)]).toEqual([
      true,
      false,
      false,
    ]);
  }, 400_000);

  describe.runIf(isLong)('with a failure', () => {
    async function forwardAgain(): Promise<void> {
      await old.call('CONFIG', 'SET', 'min-replicas-to-write', 0);
      await old.call('FLUSHALL');
      await old.call('SET', 'other', 'key');
      const client = await Redis.open(cluster.members[0]!.ports.redis);
      await client.call('FLUSHALL');
      client.close();
      expect(await move('--forward').ended).toEqual(says(0, /forwarded/));
    }

    beforeAll(async () => {
      await forwardAgain();
      fleet = new Fleet(6000);
      await Promise.all(LIBRARIES.map((one, at) => fleet.add(one, addresses('redis')[at % 3]!)));
    }, WITHIN_MS);

    const victims = ['command killed', 'follower killed', 'leader killed', 'leader paused'];
    const cases = Object.keys(STEPS).flatMap((step) => victims.map((one) => [one, step]));

    it.each([...cases, ['all killed', 'copy']])(
      '%s at the %s',
      async (victim, step) => {
        if ((await phase()) === 'switched') await fleet.whileResting(forwardAgain);
        await fleet.progress();
        const [leader, follower] = [await cluster.leader(), await cluster.follower()];
        const killed: Record<string, Member[]> = {
          'follower killed': [follower],
          'leader killed': [leader],
          'all killed': cluster.members,
        };
        await fleet.whileHeld(async () => {
          let catching = link.catch(step === 'undo' ? STEPS.switch : STEPS[step as 'copy']);
          const command = move('--cut-over', '--timeout', '20s');
          if (step === 'undo') {
            const failing = await catching;
            catching = link.catch(STEPS.undo);
            failing.cut();
          }
          const caught = await catching;
          if (victim === 'command killed') command.child.kill('SIGKILL');
          await Promise.all(killed[victim!]?.map((member) => member.stop()) ?? []);
          if (victim === 'leader paused') {
            // Its command arrives only after a later attempt has switched.
            leader.signal('SIGSTOP');
            await command.ended;
            await until(
              async () => (await move('--cut-over', '--force').ended).code === 0,
              WITHIN_MS,
            );
            leader.signal('SIGCONT');
          }
          caught.release();
          for (const member of killed[victim!] ?? []) member.start();
          await Promise.all([cluster.allHealthy(), command.ended]);
          await until(async () => /forwarding|switched/.test(await phase()), WITHIN_MS);
        });
        await fleet.progress();
        const switches =
          victim === 'leader paused' || (step !== 'undo' && !/leader|all/.test(victim!));
        expect(await phase()).toBe(switches ? 'switched' : 'forwarding');
        expect(await old.takesWrites()).toBe(!switches);
        expect(fleet.holds.violations()).toEqual([]);
        expect(new Set(await cluster.stateHashes()).size).toBe(1);
      },
      300_000,
    );

    it('without a fence, waits for every member', async () => {
      if ((await phase()) === 'switched') await fleet.whileResting(forwardAgain);
      const follower = await cluster.follower();
      follower.signal('SIGSTOP');
      const flags = ['--cut-over', '--keep-writable', '--accept-risks', '--timeout', '2s'];
      const ended = await move(...flags).ended;
      follower.signal('SIGCONT');
      expect(ended).toEqual(says(1, new RegExp(`undone.*until ${follower.name} holds`)));
      await fleet.whileHeld(async () => {
        expect(await move(...flags.slice(0, 3)).ended).toEqual(says(0, /warning: .*writable/));
      });
      await fleet.progress();
      expect(fleet.holds.violations()).toEqual([]);
    }, 300_000);
  });
});

// Without a flag, `lockstep lock` and `lockstep elect` exclude the libraries and the last release.
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { type Client, connect } from '@lockstep/client';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { LEASE } from '../../packages/adapter-etcd/src/wire/api.ts';
import { Cluster, MAIN } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { closedAddress } from '../support/ports.ts';
import { previousBuild } from '../support/previous-build.ts';
import { Redis } from '../support/redis.ts';
import { Relay, splice } from '../support/relay.ts';
import { until } from '../support/until.ts';

let cluster: Cluster;
let client: Client;
let etcd: Etcd;
let redis: Redis;
let ports: Cluster['members'][number]['ports'];
let both: Record<string, string>;

beforeAll(async () => {
  cluster = await Cluster.start(1);
  ({ ports } = await cluster.leader());
  both = {
    LOCKSTEP_ENDPOINTS: `127.0.0.1:${ports.etcd}`,
    LOCKSTEP_REDIS: `127.0.0.1:${ports.redis}`,
    LOCKSTEP_ADMIN: `127.0.0.1:${ports.admin}`,
  };
  client = await connect({ endpoints: both.LOCKSTEP_ENDPOINTS, timeout: 60_000, grace: 0 });
  etcd = new Etcd(ports.etcd);
  redis = await Redis.open(ports.redis);
});
afterAll(async () => {
  redis?.close();
  etcd?.close();
  await client?.close();
  await cluster?.stop();
});

function start(words: string[], variables = both, main = MAIN) {
  const child = spawn(process.execPath, [main, ...words], {
    env: { PATH: process.env.PATH, ...variables },
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const run = {
    child,
    stdout: '',
    stderr: '',
    exit: once(child, 'close').then(([code]) => code),
    async token() {
      await until(
        () => run.stdout.includes('\n'),
        30_000,
        () => run.stderr,
      );
      return Number(run.stdout);
    },
  };
  child.stdout.on('data', (chunk) => (run.stdout += chunk));
  child.stderr.on('data', (chunk) => (run.stderr += chunk));
  return run;
}

/** Prints its token, and holds until its input ends. */
const PRINT_TOKEN = ['sh', '-c', 'echo $LOCKSTEP_TOKEN; cat'];
const hold = (verb: string, name: string, variables = both, main = MAIN, ttl = '60s') =>
  start([verb, '--ttl', ttl, name, ...PRINT_TOKEN], variables, main);

async function someoneWaits(name: string) {
  const waits = async (protocol: string) => {
    const query = new URLSearchParams({ protocol, name });
    const response = await fetch(`http://${both.LOCKSTEP_ADMIN}/api/lock?${query}`);
    return ((await response.json()) as { waiters: number }).waiters > 0;
  };
  await until(async () => (await waits('etcd')) || waits('redis'), 30_000);
}

describe.runIf(process.platform === 'linux').each(['lock', 'elect'])('lockstep %s', (verb) => {
  it.each([
    ['both variables', () => both],
    ['LOCKSTEP_REDIS alone', () => ({ LOCKSTEP_REDIS: both.LOCKSTEP_REDIS! })],
  ])('with %s takes turns with a library, under rising tokens', async (what, variables) => {
    const name = `${verb} ${what}`;
    const before = await client.lock(name, { ttl: 120_000 });
    const run = hold(verb, name, variables());
    await someoneWaits(name);
    const after = client.lock(name, { ttl: 120_000 });
    expect(run.stdout).toBe('');
    await before.release();
    const token = await run.token();
    expect((await client.leader(name))?.token).toBe(token);
    expect(await redis.call('SET', name, 'other', 'NX')).toBeNull();
    run.child.stdin.end();
    expect([await run.exit, await redis.call('EXISTS', name)]).toEqual([0, 0]);
    expect([before.token < token, token < (await after).token]).toEqual([true, true]);
  });

  const { main: previous } = previousBuild();
  it.runIf(previous).each(['lock', 'elect'])(
    "takes turns with the last release's %s",
    async (old) => {
      const name = `${verb} beside ${old}`;
      const tokens: number[] = [];
      let holder = hold(old, name, both, previous);
      for (const next of [() => hold(verb, name), () => hold(old, name, both, previous)]) {
        tokens.push(await holder.token());
        const waiter = next();
        await someoneWaits(name);
        expect(waiter.stdout).toBe('');
        holder.child.stdin.end();
        holder = waiter;
      }
      tokens.push(await holder.token());
      holder.child.stdin.end();
      expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
    },
  );

  it('does not wait for itself at a bridged lock', async () => {
    const name = `bridged-${verb}`;
    expect(await start(['bridge', 'add', name]).exit).toBe(0);
    const run = hold(verb, name);
    expect(await run.token()).toBe((await client.leader(name))?.token);
    if (verb === 'elect') expect((await client.leader(name))?.value).toContain(`:${run.child.pid}`);
    run.child.stdin.end();
    expect(await run.exit).toBe(0);
  });
});

describe.runIf(process.platform === 'linux')('lockstep lock with both locks', () => {
  it.each(['redis', 'etcd'])(
    'stops the command when the %s lock is taken away',
    async (protocol) => {
      const name = `taken from ${protocol}`;
      const run = hold('lock', name, both, MAIN, '10s');
      await run.token();
      if (protocol === 'redis') await redis.call('DEL', name);
      else await start(['unlock', '--force', name]).exit;
      expect(await run.exit).toBe(76);
      expect([await redis.call('EXISTS', name), await client.leader(name)]).toEqual([0, null]);
    },
  );

  it('is one holder for `doctor`, and for `unlock` with its token', async () => {
    const run = hold('lock', 'one-holder');
    const token = await run.token();
    const doctor = start(['doctor']);
    await doctor.exit;
    expect(doctor.stdout).not.toContain('one-holder');
    expect(await start(['unlock', '--token', `${token}`, 'one-holder']).exit).toBe(0);
    expect(await run.exit).toBe(76);
  });

  it.each([
    ['lock', () => ['--force']],
    ['lock', () => ['--force', '--protocol', 'redis']],
    ['elect --value é', (token: number) => ['--token', `${token}`]],
  ])('is freed by one `unlock` after `%s` was killed (%#)', async (words, how) => {
    const name = randomUUID();
    const run = start([...words.split(' '), '--ttl', '1h', name, ...PRINT_TOKEN]);
    const token = await run.token();
    run.child.kill('SIGKILL');
    expect(await start(['unlock', ...how(token), name]).exit).toBe(0);
    expect([await redis.call('EXISTS', name), await client.leader(name)]).toEqual([0, null]);
  });

  it("keeps its Redis lock when `unlock` frees the library's hold that it waits for", async () => {
    await client.lock('behind', { ttl: 120_000 });
    const run = hold('lock', 'behind');
    await someoneWaits('behind');
    const owner = await redis.call('GET', 'behind');
    expect(await start(['unlock', '--force', 'behind']).exit).toBe(0);
    await run.token();
    expect(await redis.call('GET', 'behind')).toBe(owner);
  });

  it.each([
    ['deploy', 'version'],
    ['shards', 'db'],
    ['reports', '20270108'],
    ['builds', '3f786850e387550fdab836ed7e6dc881de23001b'],
    ['events', '1799366400000'],
    ['traces', '694d77aa9e38260f-1'],
  ])('refuses %s with the key %s below it, for which it would wait for ever', async (name, key) => {
    await client.put(`${name}/${key}`, '5');
    const run = start(['lock', '--wait', '5s', name, 'true']);
    expect([await run.exit, await redis.call('EXISTS', name)]).toEqual([1, 0]);
    expect(run.stderr).toMatch(new RegExp(`'${name}/${key}'.*--redis 127`));
  });

  it('waits for a holder whose lease has a short id', async () => {
    await etcd.call(LEASE.grant, { ID: 42n, TTL: 600 });
    await etcd.put('short/2a', '', undefined, 42n);
    const run = hold('lock', 'short');
    await Promise.race([run.exit, someoneWaits('short')]);
    await etcd.revoke(42n);
    await run.token();
    expect(run.stderr).toBe('');
  });

  it('names a key that it waits for if that has a lease, and may be data', async () => {
    const lease = await etcd.grant(600);
    await etcd.put('web/10.0.0.7', 'up', undefined, lease);
    const run = hold('lock', 'web');
    await until(() => run.stderr !== '', 30_000);
    expect(run.stderr).toMatch(/waiting for the key 'web\/10.0.0.7'.*--redis 127/);
    await etcd.revoke(lease);
    await run.token();
  });

  it('waits for a holder that came over a bridge from another name', async () => {
    const bridge = start(['bridge', 'add', 'far', '--redis', 'near']);
    expect(await bridge.exit, bridge.stderr).toBe(0);
    expect(await redis.call('SET', 'near', 'other', 'NX', 'PX', 120_000)).toBe('OK');
    expect(await start(['lock', '--wait', '300ms', 'far', 'true']).exit).toBe(75);
  });

  it('gives the Redis lock back when --wait runs out, and takes a free lock in no time', async () => {
    const held = await client.lock('busy', { ttl: 120_000 });
    expect(await start(['lock', '--wait', '500ms', 'busy', 'true']).exit).toBe(75);
    expect(await redis.call('EXISTS', 'busy')).toBe(0);
    await held.release();
    expect(await start(['lock', '--wait', '1ms', 'busy', 'true']).exit).toBe(0);
  });

  it('waits for a frozen member until --wait runs out, as for the Redis lock alone', async () => {
    const [member] = cluster.members;
    member!.signal('SIGSTOP');
    onTestFinished(() => member!.signal('SIGCONT'));
    const runs = [both, { LOCKSTEP_REDIS: both.LOCKSTEP_REDIS! }].map((variables) =>
      start(['lock', '--wait', '100ms', 'frozen', 'true'], variables),
    );
    expect(await Promise.all(runs.map(({ exit }) => exit))).toEqual([75, 75]);
    for (const { stderr } of runs) expect(stderr).toMatch(/could not be acquired.*no answer/);
  });

  describe.each([
    ['both locks', (): string[] => []],
    ['the etcd lock alone', (endpoints: string) => ['--endpoints', endpoints]],
  ])('for %s', (what, flagsFor) => {
    const lockAt = (endpoints: string, name: string, ...flags: string[]) =>
      start(['lock', ...flagsFor(endpoints), ...flags, `${name} ${what}`, 'true'], {
        ...both,
        LOCKSTEP_ENDPOINTS: endpoints,
      });

    async function silentAddress() {
      const relay = await Relay.open((socket) => socket.resume());
      onTestFinished(() => relay.close());
      return relay.address;
    }

    it.each([
      ['closed', closedAddress],
      ['silent', silentAddress],
    ])("ends by --wait at a %s etcd port, before the client's own limit", async (name, open) => {
      const address = await open();
      const run = lockAt(address, name, '--wait', '1s');
      expect([await run.exit, await redis.call('EXISTS', `${name} ${what}`)]).toEqual([1, 0]);
      expect(run.stderr).toMatch(
        new RegExp(`no etcd address answered within --wait: ${address}: `),
      );
      expect(run.stderr).not.toContain('10000 ms');
    });

    it('tries each etcd address, however short --wait is', async () => {
      const endpoints = `${await closedAddress()},${both.LOCKSTEP_ENDPOINTS}`;
      expect(await lockAt(endpoints, 'second', '--wait', '1ms').exit).toBe(0);
    });

    it.each([[[]], [['--wait', '1h']]])('waits out an outage of etcd with %j', async (flags) => {
      let refusals = 3;
      const relay = await Relay.open((socket, self) =>
        refusals-- > 0 ? socket.destroy() : splice(socket, self.connect(ports.etcd)),
      );
      onTestFinished(() => relay.close());
      expect(await lockAt(relay.address, 'outage', ...flags).exit).toBe(0);
    });

    it('ends by --wait if the etcd port closes while it is in the queue', async () => {
      const name = `queued ${what}`;
      await client.lock(name, { ttl: 120_000 });
      // A waiter names the holder's key when it begins to watch it.
      const holder = (await client.list(`${name}/`))[0]!.key;
      const relay = await Relay.open((socket, self) => {
        socket.on('data', (bytes) => bytes.includes(holder) && self.close());
        splice(socket, self.connect(ports.etcd));
      });
      onTestFinished(() => relay.close());
      const run = lockAt(relay.address, 'queued', '--wait', '2s');
      expect(await run.exit).toBe(75);
      expect(run.stderr).not.toContain('10000 ms');
    });
  });

  it('counts the search for the etcd port as part of --wait', async () => {
    await redis.call('SET', 'searched', 'other');
    const requests: string[] = [];
    let refusals = 10;
    const relay = await Relay.open((socket, self) => {
      if (refusals-- > 0) return socket.once('data', () => socket.resetAndDestroy());
      socket.on('data', (bytes) => requests.push(`${bytes}`));
      const member = self.connect(ports.redis);
      socket.pipe(member);
      // The member seems to listen on the relay's port, so that the command trusts its addresses.
      const [own, relayed] = [ports.redis, self.port].map((port) => `:${port}\r`);
      member.on('data', (bytes) => socket.write(`${bytes}`.replaceAll(own!, relayed!)));
    });
    onTestFinished(() => relay.close());
    const run = start(['lock', '--wait', '2s', 'searched', 'true'], {
      LOCKSTEP_REDIS: relay.address,
    });
    expect(await run.exit, run.stderr).toBe(75);
    expect(run.stderr).toContain('within 2000 ms');
    // Each of the ten refusals is followed by a pause of 100 ms.
    const [, blockMs = 0] = /BLOCK\r\n\$\d+\r\n(\d+)/.exec(requests.join('')) ?? [];
    expect(Number(blockMs)).toBeLessThan(1100);
  });

  it('takes only the lock that a flag names', async () => {
    await client.lock('flagged', { ttl: 120_000 });
    expect(await start(['lock', '--redis', both.LOCKSTEP_REDIS!, 'flagged', 'true']).exit).toBe(0);
    expect(await start(['lock', '--db', '1', 'flagged', 'true']).exit).toBe(0);
  });

  it("asks for LOCKSTEP_ENDPOINTS behind a proxy, where the member's addresses may be wrong", async () => {
    const relay = await Relay.to(ports.redis);
    onTestFinished(() => relay.close());
    const run = start(['lock', 'proxied', 'true'], { LOCKSTEP_REDIS: `127.0.0.1:${relay.port}` });
    expect(await run.exit).toBe(1);
    expect(run.stderr).toContain('set LOCKSTEP_ENDPOINTS');
  });
});

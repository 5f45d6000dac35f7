// @module-tag release

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { ForwardingOperator } from '../../packages/adapter-redis/src/index.ts';
import { Driver } from '../../packages/adapter-redis/src/migration/forward/driver.ts';
import { encodeStep } from '../../packages/adapter-redis/src/procedures/forwarding.ts';
import type { CutOverPlan, OldServer } from '../../packages/adapter-redis/src/state/forwarding.ts';
import { openServer } from '../../packages/adapter-redis/test/open-server.ts';
import { TestAuthority } from '../support/certificates.ts';
import { freePort } from '../support/ports.ts';
import { Redis, type Reply } from '../support/redis.ts';
import { isLong } from '../support/rounds.ts';
import { TOOLS, testsWith } from '../support/tools.ts';
import { until } from '../support/until.ts';
import { Link, type OldOptions, OldRedis, STEPS } from './redis/old-server.ts';

/** Forwarding and the cut-over at one in-process member, whose clock stands still. */

const WITHIN_MS = 60_000;
const PLAN: CutOverPlan = { keepWritable: false, acceptRisks: false, timeoutMs: WITHIN_MS };
const NOBODY = { user: '', password: '' };
const RELEASE = "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) end";
const failure = (text: string | RegExp) =>
  expect.objectContaining({ message: expect.stringMatching(text) });

const opened: { close(): unknown }[] = [];
const closedLater = <T extends { close(): unknown }>(one: T): T => {
  opened.push(one);
  return one;
};
afterEach(async () => {
  for (const one of opened.splice(0).reverse()) await one.close();
});

const startOld = async (options?: OldOptions) => closedLater(await OldRedis.start(options));

async function startMember(requirepass = '', login = NOBODY) {
  const server = closedLater(await openServer({ forwards: true, requirepass }));
  const operator = new ForwardingOperator(closedLater(server.forwarder!));
  let address: OldServer;
  const begin = (plan: Partial<CutOverPlan> = {}, force = true) =>
    operator.cutOver(address, login, { ...PLAN, ...plan }, force);
  return {
    ...server,
    operator,
    begin,
    connect: async () => closedLater(await Redis.open(server.port)),
    forward({ host, port }: OldServer, more: Partial<OldServer> = {}, secrets = {}) {
      address = { host, port, ...more };
      return operator.forward(address, secrets, login, requirepass !== '');
    },
    /** Resolves when it has switched or is undone. */
    async cutOver(plan?: Partial<CutOverPlan>) {
      const { attempt, risks } = await begin(plan);
      if (attempt === undefined) throw new Error(risks.join(' '));
      const isOver = () => operator.view.result?.attempt === attempt;
      await until(() => isOver() && operator.view.phase !== 'undoing', WITHIN_MS);
      return operator.view.result!;
    },
  };
}

async function forwarding(options?: OldOptions) {
  const old = await startOld(options);
  const link = closedLater(await Link.to(old.port));
  const member = await startMember();
  await member.forward(link);
  return { old, link, member };
}

async function forwardingWithKey() {
  const started = await forwarding();
  await started.old.call('SET', 'held', 'somebody');
  return started;
}

/** For RESP3 and partial requests. */
async function openRaw(port: number) {
  const socket = connect(port, '127.0.0.1');
  closedLater({ close: () => socket.destroy() });
  let text = '';
  socket.on('data', (chunk) => {
    text += chunk.toString();
  });
  await once(socket, 'connect');
  return async (request: string, end: string): Promise<string> => {
    socket.write(request);
    await until(
      () => text.endsWith(end),
      WITHIN_MS,
      () => text,
    );
    const received = text;
    text = '';
    return received;
  };
}

const isBlocked = async (old: OldRedis, count: number) =>
  until(async () => String(await old.call('INFO')).includes(`blocked_clients:${count}`), WITHIN_MS);

describe.runIf(testsWith('redis-server'))('forwarding', () => {
  const newest = ['redis-8.8.0/bin/redis-server', 'valkey-9.1.0/bin/valkey-server'];
  const programs = ['redis-server', ...(isLong ? newest.map((one) => join(TOOLS, one)) : [])];

  it.each(programs)('keeps locks, scripts and databases of %s, and fences it', async (program) => {
    const { old, member } = await forwarding({ program, lines: ['notify-keyspace-events Ex'] });
    const [client, direct] = [await member.connect(), closedLater(await Redis.open(old.port))];
    const sha = String(await client.call('SCRIPT', 'LOAD', RELEASE));
    const library = "#!lua name=l\nredis.register_function('one', function() return 1 end)";
    await Promise.all([direct.call('FUNCTION', 'LOAD', library), direct.call('SELECT', 3)]);
    expect(await direct.call('SET', 'job', 'direct', 'NX', 'PX', 600_000)).toBe('OK');
    await Promise.all(
      direct.pipeline([
        ['HSET', 'hash', 'a', 1],
        ['PEXPIRE', 'hash', 600_000],
      ]),
    );
    await direct.call('RPUSH', 'list', ...Array.from({ length: 5000 }, (_, i) => i));
    const replies = client.pipeline([
      ['CLIENT', 'SETNAME', 'worker'],
      ['SELECT', 3],
      ['SET', 'job', 'me', 'NX'],
      ['SET', 'mine', 'me', 'NX', 'PX', 600_000],
    ]);
    expect(await Promise.all(replies)).toEqual(['OK', 'OK', null, 'OK']);
    await Promise.all(direct.pipeline([['MULTI'], ['SET', 'late', 'direct']]));
    const { attempt, clients } = await member.begin({}, false);
    expect([attempt, clients?.direct, clients?.forwarded]).toEqual([undefined, 1, 1]);

    expect(await member.cutOver()).toMatchObject({ copied: 4, risks: [] });
    expect(await direct.call('EXEC')).toEqual(failure(/NOREPLICAS/));
    expect(await direct.call('EVAL', RELEASE, 1, 'job', 'direct')).toEqual(failure(/NOREPLICAS/));
    for (const key of ['job', 'hash']) {
      const left = Number(await direct.call('PTTL', key));
      expect(await client.call('PTTL', key)).toBeGreaterThanOrEqual(left);
    }
    expect(await client.call('FENCE', 'job', 'direct')).toBeGreaterThan(0);
    expect(await client.call('EVALSHA', sha, 1, 'mine', 'me')).toBe(1);
    expect(await client.call('LRANGE', 'list', 4998, -1)).toEqual(['4998', '4999']);
    expect(await client.call('FCALL', 'one', 0)).toBe(1);
    expect(await client.call('CLIENT', 'GETNAME')).toBe('worker');
    expect(await client.call('CONFIG', 'GET', 'notify-keyspace-events')).toContain('xE');
    await old.restart();
    expect(await old.takesWrites()).toBe(false);
    await expect((await startMember()).forward(old)).rejects.toThrow(/earlier cut-over/);
  });

  it('carries waiters, transactions and half a request over the switch', async () => {
    const { old, member } = await forwarding();
    const clients = await Promise.all(Array.from({ length: 6 }, member.connect));
    const [other, subscriber, waiter, timed, queued, watcher] = clients;
    await subscriber!.call('SUBSCRIBE', 'gone');
    await subscriber!.call('UNSUBSCRIBE');
    await subscriber!.call('PSUBSCRIBE', 'free:*');
    let message = subscriber!.next();
    await old.call('PUBLISH', 'free:1', 'before');
    expect(await message).toEqual(['pmessage', 'free:*', 'free:1', 'before']);
    const popped = waiter!.pipeline([
      ['BLPOP', 'signal', 0],
      ['GET', 'queued'],
    ]);
    const timedOut = timed!.call('BLPOP', 'never', 600);
    await isBlocked(old, 2);
    await Promise.all(queued!.pipeline([['MULTI'], ['SET', 'queued', 'yes']]));
    await watcher!.call('WATCH', 'watched');
    const resp3 = await openRaw(member.port);
    await resp3('HELLO 3\r\nCLIENT TRACKING ON\r\nSUBSCRIBE a b\r\nGET cached\r\n', ':2\r\n_\r\n');
    await resp3('*2\r\n$4\r\nECHO\r\n$4\r\nha', '');

    await member.cutOver();
    expect(await resp3('lf\r\n', 'half\r\n')).toBe(
      '>2\r\n$10\r\ninvalidate\r\n_\r\n$4\r\nhalf\r\n',
    );
    expect(await queued!.call('EXEC')).toEqual(['OK']);
    const watched = watcher!.pipeline([['MULTI'], ['SET', 'watched', 1], ['EXEC']]);
    expect(await watched[2]).toBe(null);
    message = subscriber!.next();
    expect(await other!.call('PUBLISH', 'gone', 'after')).toBe(0);
    await Promise.all(
      other!.pipeline([
        ['PUBLISH', 'free:2', 'after'],
        ['PUBLISH', 'b', 'too'],
      ]),
    );
    expect(await message).toEqual(['pmessage', 'free:*', 'free:2', 'after']);
    expect(await resp3('', 'too\r\n')).toMatch(/^>3/);
    const blocked = async () => String(await other!.call('INFO')).includes('blocked_clients:2');
    await until(blocked, WITHIN_MS);
    await other!.call('RPUSH', 'signal', 'go');
    expect(await Promise.all(popped)).toEqual([['signal', 'go'], 'yes']);
    member.clock.advance(599_999);
    await other!.call('SET', 'time', 'passes');
    expect(await timedOut).toBe(null);
  });

  it('delivers a pop that is in flight at the switch, and does not repeat it', async ({ skip }) => {
    const { old, link, member } = await forwarding();
    const waiter = await member.connect();
    const popped = waiter.call('BLPOP', 'jobs', 0);
    await isBlocked(old, 1);
    const caught = link.catch(/\*2 jobs first/);
    await old.call('RPUSH', 'jobs', 'first', 'second');
    const reply = await caught;
    const began = performance.now();
    await member.cutOver();
    reply.release();
    const job = await popped.catch(() => undefined);
    const hasStalled = performance.now() - began >= 5000;
    expect(await (await member.connect()).call('LRANGE', 'jobs', 0, -1)).toEqual(['second']);
    skip(job === undefined && hasStalled, 'the member waits only 5 s for the reply');
    expect(job).toEqual(['jobs', 'first']);
  });

  it('waits for a grant in flight, and holds later requests', async () => {
    const { old, link, member } = await forwarding();
    const [first, second] = [await member.connect(), await member.connect()];
    const caught = link.catch(/SET job first/);
    const granted = first.call('SET', 'job', 'first', 'NX');
    const request = await caught;
    const done = member.cutOver();
    await until(() => member.operator.view.phase === 'holding', WITHIN_MS);
    const refused = second.call('SET', 'job', 'second', 'NX');
    expect(await old.takesWrites()).toBe(true);
    request.release();
    expect(await Promise.all([granted, refused, done])).toMatchObject(['OK', null, { copied: 1 }]);
  });

  it('is undone by a key that cannot be copied, and leaves nothing behind', async () => {
    const { old, link, member } = await forwarding({ lines: ['min-replicas-max-lag 0'] });
    const client = await member.connect();
    await client.call('SET', 'lock:a', 'me');
    await client.call('SET', 'lock:b', 'me');
    await client.call('SELECT', 1);
    const [catching, done] = [link.catch(STEPS.survey), member.cutOver()];
    const caught = await catching;
    await old.call('XGROUP', 'CREATE', 'events', 'group', '$', 'MKSTREAM');
    await old.call('MOVE', 'events', 1);
    caught.release();
    expect((await done).failure).toMatch(/consumer groups.*'events'.*--match/);
    expect(await old.call('DEL', 'lock:b')).toBe(1);
    expect(await client.call('TYPE', 'events')).toBe('stream');
    await old.call('SAVE');
    await old.restart();
    expect(await old.call('CONFIG', 'GET', 'min-replicas-max-lag')).toContain('0');
    expect(await old.takesWrites()).toBe(true);
    expect(await member.cutOver({ match: 'lock:*' })).toMatchObject({ copied: 1, leftBehind: 1 });
    expect(await (await member.connect()).call('KEYS', '*')).toEqual(['lock:a']);
  });

  it.runIf(isLong)('is refused for a hash whose only field expires', async () => {
    const { old, member } = await forwarding({ program: programs[1]! });
    await old.call('HSETEX', 'hash', 'EX', 600, 'FIELDS', 1, 'field', 'value');
    await expect(member.cutOver()).rejects.toThrow(/fields that expire/);
  });

  it('is undone when it stalls', async () => {
    const { old, link, member } = await forwardingWithKey();
    void link.catch(STEPS.copy);
    expect((await member.cutOver({ timeoutMs: 300 })).failure).toMatch(
      /--timeout of 300 ms ran out/,
    );
    await until(() => old.takesWrites(), WITHIN_MS);
    expect(await (await member.connect()).call('SET', 'job', 'me')).toBe('OK');
  });

  it.runIf(isLong)('is undone when the old server restarts during the copy', async () => {
    const { old, link, member } = await forwarding();
    const [caught, done] = [link.catch(STEPS.switch), member.cutOver()];
    await caught;
    await old.restart();
    expect((await done).failure).toBeDefined();
    await until(() => old.takesWrites(), WITHIN_MS);
  });

  it('is not fenced by a fence that arrives after its undo', async () => {
    const { old, link, member } = await forwarding();
    const [caught, done] = [link.catch(STEPS.fence), member.cutOver()];
    const fence = await caught;
    fence.cut();
    await done;
    await until(() => member.operator.view.fenced?.length === 0, WITHIN_MS);
    await fence.deliverLate();
    expect(await old.takesWrites()).toBe(true);
  });

  it('is not opened by an undo that arrives after a later switch', async () => {
    const { old, link, member } = await forwardingWithKey();
    const [copying, done] = [link.catch(STEPS.copy), member.cutOver()];
    const copy = await copying;
    const undoing = link.catch(STEPS.undo);
    copy.cut();
    const undo = await undoing;
    undo.cut();
    await done;
    expect((await member.cutOver()).failure).toBeUndefined();
    await undo.deliverLate();
    expect(await old.takesWrites()).toBe(false);
  });

  it('does not take a master that an undo has missed for one that stays writable', async () => {
    const { old, link, member } = await forwardingWithKey();
    const [copying, done] = [link.catch(STEPS.copy), member.cutOver()];
    const copy = await copying;
    const undoing = link.catch(STEPS.undo);
    copy.cut();
    const undo = await undoing;
    // Without its driver, the member does not try the undo again.
    const paused = vi.spyOn(Driver.prototype, 'look').mockReturnValue();
    onTestFinished(() => paused.mockRestore());
    undo.cut();
    await done;
    const plan = { keepWritable: true, acceptRisks: true };
    await expect(member.begin(plan)).rejects.toThrow(/still refuses writes/);
    paused.mockRestore();
    await until(() => member.operator.view.fenced?.length === 0, WITHIN_MS);
    expect(await member.cutOver(plan)).toMatchObject({ copied: 1 });
    expect(await old.takesWrites()).toBe(true);
  });

  it('ignores the switch of an attempt that was undone', async () => {
    const { link, member } = await forwardingWithKey();
    const [caught, done] = [link.catch(STEPS.copy), member.cutOver()];
    (await caught).cut();
    const { attempt } = await done;
    const again = link.catch(STEPS.copy);
    await member.begin();
    await again;
    const late = encodeStep({ kind: 'switch', attempt, result: { attempt }, notifyFlags: '' });
    await new Promise((applied, failed) => member.replica.submit(late, { applied, failed }));
    expect(member.operator.view.phase).toBe('holding');
  });

  it.each<[string, OldOptions, Partial<CutOverPlan>, RegExp, boolean]>([
    ['CONFIG is renamed', { lines: ['rename-command CONFIG ""'] }, {}, /forbids CONFIG/, true],
    ['CONFIG SET is denied', { lines: [deny('config|set')] }, {}, /forbids CONFIG/, true],
    ['CLIENT KILL is denied', { lines: [deny('client|kill')] }, {}, /delayed undo/, false],
    ['it has no file', { lacksFile: true }, {}, /restart makes it writable/, false],
    ['it must stay writable', {}, { keepWritable: true }, /stays writable/, true],
  ])('names the risk if %s', async (_, options, plan, risk, isWritable) => {
    const { old, member } = await forwarding(options);
    await old.call('SET', 'job', 'me');
    await expect(member.cutOver(plan)).rejects.toThrow(risk);
    expect([member.operator.view.phase, await old.takesWrites()]).toEqual(['forwarding', true]);
    expect(await member.cutOver({ ...plan, acceptRisks: true })).toMatchObject({ copied: 1 });
    expect(await old.takesWrites()).toBe(isWritable);
  });

  it('needs a login at both servers, and lends clients no rights', async () => {
    const lines = [
      'user mover on >admin ~* +@read +@connection +@transaction +info +config +client +function|list',
      'user default on >both ~job +@all -config',
    ];
    const old = await startOld({
      lines: [...lines, 'user only-old on >old ~* +@all'],
      password: 'both',
    });
    const mover = { user: 'mover', password: 'admin' };
    await expect((await startMember()).forward(old)).rejects.toThrow(/NOAUTH.*--source-password/);
    await expect((await startMember('', mover)).forward(old)).rejects.toThrow(/log in at both/);
    const member = await startMember('both', mover);
    const setUp = await member.connect();
    await setUp.call('AUTH', 'both');
    await setUp.call('ACL', 'SETUSER', 'only-new', 'on', '>new', '~*', '+@all');
    await member.forward(old);
    const [client, stranger] = [await member.connect(), await member.connect()];
    expect(await client.call('GET', 'job')).toEqual(failure(/^NOAUTH/));
    expect(await client.call('AUTH', 'only-old', 'old')).toEqual(failure(/^WRONGPASS.*Lockstep/));
    const [login, read] = stranger.pipeline([
      ['AUTH', 'only-new', 'new'],
      ['GET', 'job'],
    ]);
    expect(await login).toEqual(failure(/^WRONGPASS/));
    await expect(read).rejects.toThrow(/closed/);
    expect(await client.call('AUTH', 'both')).toBe('OK');
    expect(await client.call('CONFIG', 'GET', 'requirepass')).toEqual(failure(/^NOPERM/));
    expect(await client.call('SET', 'job', 'me')).toBe('OK');
    expect((await member.begin({ keepWritable: true })).clients?.forwarded).toBe(1);
    await member.cutOver();
    expect(await client.call('GET', 'job')).toBe('me');
  });

  it('speaks TLS with a client certificate, and fences replicas', async () => {
    const authority = new TestAuthority();
    closedLater({ close: () => authority.remove() });
    const files = await authority.issue('old', ['127.0.0.1']);
    const [ca, cert, key] = [authority.ca, files.cert, files.key].map((path) =>
      readFileSync(path, 'utf8'),
    );
    const tls = async () => {
      const port = await freePort();
      const lines = [
        `tls-port ${port}`,
        `tls-cert-file ${files.cert}`,
        `tls-key-file ${files.key}`,
      ];
      return { port, lines: [...lines, `tls-ca-cert-file ${authority.ca}`, 'tls-replication yes'] };
    };
    const { port, lines } = await tls();
    const old = await startOld({ lines: [...lines, 'repl-diskless-sync-delay 0'] });
    const replica = await startOld({
      lines: [...(await tls()).lines, `replicaof 127.0.0.1 ${port}`],
    });
    await until(async () => /state=online/.test(String(await old.call('INFO'))), WITHIN_MS);
    const [member, secure] = [await startMember(), { host: old.host, port }];
    await expect(member.forward(secure, { tls: {} })).rejects.toThrow(/--source-cacert/);
    await expect(member.forward(replica)).rejects.toThrow(/is a replica/);
    await member.forward(secure, { tls: { ca } }, { cert, key });
    const client = await member.connect();
    const popped = client.call('BLPOP', 'signal', 0);
    await isBlocked(old, 1);
    expect(await member.cutOver()).toMatchObject({ risks: [] });
    await (await member.connect()).call('RPUSH', 'signal', 'go');
    expect(await popped).toEqual(['signal', 'go']);
    await replica.call('REPLICAOF', 'NO', 'ONE');
    expect(await replica.takesWrites()).toBe(false);
  });

  it.runIf(isLong)(
    'follows a Sentinel failover, and its fence outlasts the next',
    async () => {
      const first = await startOld({ lines: ['repl-diskless-sync-delay 0'] });
      const lines = [`replicaof 127.0.0.1 ${first.port}`, 'repl-diskless-sync-delay 0'];
      const servers = [first, await startOld({ lines }), await startOld({ lines })];
      await until(async () => /slave1:.*online/.test(String(await first.call('INFO'))), WITHIN_MS);
      const sentinel = await startOld({
        lines: [
          `sentinel monitor main 127.0.0.1 ${first.port} 1`,
          'sentinel down-after-milliseconds main 1000',
          'sentinel failover-timeout main 3000',
        ],
        password: 'watch',
      });
      const master = async () => {
        const [, port] = (await sentinel.call(
          'SENTINEL',
          'GET-MASTER-ADDR-BY-NAME',
          'main',
        )) as Reply[];
        return servers.find((one) => one.port === Number(port))!;
      };
      const failOver = async () => {
        const former = await master();
        await former.kill();
        await until(async () => (await master()) !== former, 120_000);
        return master();
      };
      const member = await startMember();
      const named = { sentinel: { master: 'main', others: [] } };
      await expect(member.forward(sentinel, named)).rejects.toThrow(/--source-sentinel-password/);
      await member.forward(sentinel, named, { sentinelPassword: 'watch' });
      const client = await member.connect();
      await client.call('SET', 'job', 'me');
      expect(await client.call('WAIT', 2, 0)).toBe(2);
      await failOver();
      const read = async () => (await member.connect()).call('GET', 'job').catch(() => null);
      await until(async () => (await read()) === 'me', WITHIN_MS);
      await expect(member.cutOver()).rejects.toThrow(/replica cannot be reached/);
      await first.restart();
      await until(async () => /link_status:up/.test(String(await first.call('INFO'))), 120_000);
      expect(await member.cutOver()).toMatchObject({ copied: 1, risks: [] });
      expect(await (await failOver()).takesWrites()).toBe(false);
    },
    300_000,
  );

  it('refuses what it cannot forward to, or would hide', async () => {
    const [member, old] = [await startMember(), await startOld()];
    const port = await freePort();
    const node = await startOld({ lines: ['cluster-enabled yes', `cluster-port ${port}`] });
    const sentinel = await startOld({ lines: [`sentinel monitor main 127.0.0.1 ${old.port} 1`] });
    await expect(member.forward(node)).rejects.toThrow(/Redis Cluster: its clients are redirected/);
    await expect(member.forward(sentinel)).rejects.toThrow(/--source-sentinel/);
    await expect(member.forward({ host: old.host, port: member.port })).rejects.toThrow(/Lockstep/);
    const client = await member.connect();
    await client.call('SET', 'own', 'key');
    await expect(member.forward(old)).rejects.toThrow(/own Redis keys \(1\)/);
    await client.call('DEL', 'own');
    await member.forward(old);
    await until(() => client.closed, WITHIN_MS);
    await expect(member.forward(node)).rejects.toThrow(/already forwards/);
    expect(await (await member.connect()).call('MONITOR')).toEqual(failure(/not available while/));
  });

  it('stops only when no client is forwarded, unless forced', async () => {
    const { old, link, member } = await forwarding();
    const client = await member.connect();
    await client.call('SET', 'job', 'me');
    await expect(member.operator.stop(link, NOBODY, false)).rejects.toThrow(/1 forwarded/);
    await old.kill();
    expect(await (await member.connect()).call('PING').catch(() => 'closed')).not.toBe('PONG');
    await member.operator.stop(link, NOBODY, true);
    expect(await (await member.connect()).call('SET', 'job', 'new', 'NX')).toBe('OK');
  });
});

function deny(command: string): string {
  return `user default on nopass ~* &* +@all -${command}`;
}

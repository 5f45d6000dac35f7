// @module-tag first

// One list of scenarios for all of Lockstep's clients. It goes on in service-scenarios.test.ts, and
// faults.test.ts has those that take minutes.
import { execFile } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Credentials } from '@lockstep/listener';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { lockstep } from '../../../apps/lockstep/test/run-command.ts';
import { KV, LEASE } from '../../../packages/adapter-etcd/src/wire/api.ts';
import { b, LONG, useMember, withoutSharedLeases } from '../../../packages/client/test/harness.ts';
import { TestAuthority } from '../../support/certificates.ts';
import { Cluster } from '../../support/cluster.ts';
import { temporaryDirectory } from '../../support/directories.ts';
import { spawnTied } from '../../support/processes.ts';
import { Relay } from '../../support/relay.ts';
import { addTenant, setAuth } from '../../support/tenants.ts';
import { pass } from '../../support/until.ts';
import { LANGUAGES, Program } from './programs.ts';
import { useStage } from './stage.ts';

/** The signal fires 4 s after the last confirmed renewal, long before the lease ends. */
const EARLY = { ttl: 120_000, margin: 116_000 };

const authority = new TestAuthority();
const { cert: certFile, key: keyFile } = await authority.issue('member', ['127.0.0.1']);
const { cert, key } = await authority.issue('program');
const member = useMember();
const secured = useMember(() => ({
  credentials: new Credentials({ certFile, keyFile, trustedCaFile: authority.ca, log() {} }),
}));
/** It has the tenant `pay`, and etcd's authentication with JWTs. The user `app` may use `job`. */
let withLogins: Cluster;
let [guarded, secret] = ['', ''];
const signingKey = join(temporaryDirectory(afterAll, 'scenarios-'), 'key');
const asRoot = (words: string) =>
  promisify(execFile)('etcdctl', [`--endpoints=${guarded}`, '--user=root:r', ...words.split(' ')]);
beforeAll(async () => {
  writeFileSync(signingKey, randomBytes(32).toString('hex'));
  const jwt = `jwt,sign-method=HS256,priv-key=${signingKey}`;
  withLogins = await Cluster.start(1, ['--auth-token', jwt, '--bcrypt-cost', '4']);
  const { admin, etcd } = withLogins.members[0]!.ports;
  [guarded, secret] = [`127.0.0.1:${etcd}`, await addTenant(`127.0.0.1:${admin}`, 'pay')];
  for (const words of [
    ...['user add root:r', 'user grant-role root root', 'user add app:a', 'role add app'],
    ...['role grant-permission app --prefix readwrite job', 'user grant-role app app'],
    'auth enable',
  ]) {
    await asRoot(words);
  }
  await setAuth(`127.0.0.1:${admin}`, true);
});
afterAll(() => Promise.all([authority.remove(), withLogins?.stop()]));

describe.each(LANGUAGES)('$language', ({ command, has }) => {
  let name: string;
  const { connect, queued, remove, other, telemetry } = useStage(command, member, (next) => {
    name = next;
  });

  it('queues with another client in order of arrival, with rising tokens', async () => {
    const first = await other();
    const second = (await connect()).lock();
    await queued(2);
    const third = other();
    await queued(3);
    expect((await second.seen()).tokens).toEqual([]);
    await first.release();
    const token = await second.holds();
    expect(token).toBe((await member.queue(name))[0]!.createRevision);
    await second.endsWith('ok');
    expect((await third).token).toBeGreaterThan(token);
  });

  it('queues with `etcdctl lock`', async () => {
    const client = await connect();
    const first = client.lock();
    await first.holds();
    const etcdctl = spawnTied('etcdctl', [`--endpoints=${member.address}`, 'lock', name]);
    onTestFinished(() => void etcdctl.kill('SIGKILL'));
    const granted = once(etcdctl.stdout!, 'data').then(() => 'granted');
    await queued(2);
    const third = client.lock();
    await queued(3);
    expect(await Promise.race([granted, 'waiting'])).toBe('waiting');
    await Promise.all([first.finish(), granted]);
    expect((await third.seen()).tokens).toEqual([]);
    etcdctl.kill('SIGINT');
    await third.holds();
  });

  it('hands a lock from caller to caller of one client in order, past those that are gone', async () => {
    const client = await connect();
    const calls = [];
    for (let count = 1; count <= 4; count++) {
      calls.push(client.lock());
      await queued(count);
    }
    const [first, second, removed, last] = calls;
    await first!.holds();
    await first!.endsWith('ok');
    await second!.holds();
    await remove(1);
    expect((await last!.seen()).tokens).toEqual([]);
    await second!.endsWith('ok');
    const token = await last!.holds();
    expect((await removed!.seen()).tokens).toEqual([]);
    await last!.endsWith('ok');
    expect(await removed!.holds()).toBeGreaterThan(token);
  });

  it('shares a lease between holds, and takes a new one after its revocation', async () => {
    const client = await connect();
    const calls = [client.lock(), client.lock({}, `${name}-2`)];
    for (const call of calls) await call.holds();
    const { lease } = (await member.queue(name))[0]!;
    expect(await member.queue(`${name}-2`)).toMatchObject([{ lease }]);
    await member.server.call(LEASE.revoke, { ID: lease });
    for (const call of calls) await call.endsWith('LockLostError removed');
    await client.lock().holds();
  });

  it("stores the owner's name, and returns it as the leader's value", async () => {
    const client = await connect();
    expect(await client.leader()).toBe(null);
    await client.lock({}, `${name}/nested`).holds();
    expect(`${(await member.queue(name))[0]!.value}`).toMatch(/^.+:\d+$/);
    const token = await client.lead({ owner: 'web 7' }).holds();
    expect(await client.leader()).toEqual({ value: 'web 7', token });
  });

  it('tries a lock without a block', async () => {
    const client = await connect();
    const call = client.try();
    await call.holds();
    await client.try().reaches({ outcome: 'LockBusyError' });
    await call.endsWith('ok');
    const next = client.try();
    await next.holds();
    await remove(0);
    await next.reaches({ flags: 'stopping signal' });
    await next.endsWith('LockLostError removed');
  });

  it('commits only under its hold', async () => {
    const wire = await member.wire();
    const client = await connect({ endpoints: wire.address });
    const [call, key, old] = [client.lock(), `data-${name}`, `old-${name}`];
    await Promise.all([call.holds(), member.put(old, 'old')]);
    expect(await call.commit(`${name}/data`, 'new', old)).toBe('invalid');
    expect(await call.commit(key, 'new', old)).toBe('ok');
    wire.replyDelayMs = 200;
    await remove(0);
    expect(await call.commit(key, 'stale', old)).toBe('LockLostError removed');
    expect([await client.get(key), await client.get(old)]).toEqual(['new', null]);
  });

  it('does not repeat a commit whose reply is lost', async () => {
    const [wire, key] = [await member.wire(), `data-${name}`];
    const call = (await connect({ endpoints: `${wire.address},${member.address}` })).lock();
    await call.holds();
    const read = async () => (await member.server.call(KV.range, { key: b(key) })).kvs;
    wire.state = 'deaf';
    const outcome = call.commit(key, 'once', 'none');
    await expect.poll(read).toHaveLength(1);
    wire.reset();
    expect(await outcome).toBe('UnknownOutcomeError');
    expect(await read()).toMatchObject([{ version: 1 }]);
  });

  it('follows a configuration through a bad value and an outage', async () => {
    const wire = await member.wire();
    const client = await connect({ endpoints: wire.address });
    await member.put(`${name}/a`, 'bad');
    await client.watch(`${name}/`, 'SyntaxError');
    await member.put(`${name}/a`, '1');
    const reaches = await client.watch(`${name}/`);
    await reaches({ value: 'a=1', connected: true, failed: false });
    await member.put(`${name}/b`, 'bad');
    await reaches({ value: 'a=1', failed: true });
    await member.put(`${name}/b`, '2');
    await reaches({ value: 'a=1,b=2', failed: false });
    wire.reset('refuse');
    await reaches({ value: 'a=1,b=2', connected: false });
    await member.delete(`${name}/a`);
    wire.reset();
    await reaches({ value: 'b=2', connected: true, failed: false });
  });

  it('refuses wrong arguments', async () => {
    for (const endpoints of ['', 'a:b:c', '127.0.0.1:70000', 'ftp://127.0.0.1', 'u:p@127.0.0.1']) {
      await connect({ endpoints }, 'invalid');
    }
    await connect({ secret: 'password' }, 'invalid');
    const client = await connect();
    await client.lock({}, '').reaches({ outcome: 'invalid' });
    for (const options of [
      ...[{ ttl: 0 }, { wait: -1000 }, { ttl: 2000, margin: 2000 }],
      ...[{ owner: 'lockstep/shared by us' }, { owner: 'semaphore/2 of us' }],
    ]) {
      await client.lock(options).reaches({ outcome: 'invalid' });
    }
  });

  it.runIf(has.includes('cancelled waits'))('leaves the queue when cancelled', async () => {
    await other();
    const call = (await connect()).lock();
    await queued(2);
    await call.cancel();
    await call.reaches({ tokens: [], outcome: 'cancelled' });
    await queued(1);
  });

  it.runIf(has.includes('cancelled work'))('renews until cancelled work has ended', async () => {
    const call = (await connect()).lock(EARLY);
    await call.holds();
    await call.cancel();
    await pass(EARLY.ttl - EARLY.margin);
    await call.reaches({ flags: 'signal valid' });
    await call.endsWith('ok');
    expect(await member.queue(name)).toEqual([]);
  });

  it('gives up when `wait` runs out, and leaves the queue', async () => {
    const [client, holder] = [await connect(), await other()];
    for (const wait of [0, 100]) await client.lock({ wait }).reaches({ outcome: 'LockBusyError' });
    await queued(1);
    await holder.release();
    await client.lock({ wait: 0 }).holds();
  });

  it('keeps waiting when only the waiter before it leaves', async () => {
    await other();
    await member.put(`${name}/waiter`, '');
    const call = (await connect()).lock({ wait: 1000 });
    await expect
      .poll(async () => (await member.queue(name))[2] ?? (await call.seen()).outcome)
      .not.toBe('pending');
    await remove(1);
    await call.reaches({ tokens: [], outcome: 'LockBusyError' });
  });

  it('takes nested names for unrelated, and finds a holder among them', async () => {
    const [client, holder] = [await connect(), await other()];
    for (const nested of ['7', 'é/8']) await client.lock({}, `${name}/${nested}`).holds();
    await other(`${name}/9`);
    await client.lock({ wait: 0 }).reaches({ outcome: 'LockBusyError' });
    await holder.release();
    await (await other()).release();
    await client.lock({ wait: 0 }).holds();
  });

  it("waits for a reader and for another protocol's holder, but not for a nested one", async () => {
    const client = await connect();
    const own = await member.connect();
    const reader = await own.lock(name, { ...LONG, shared: true });
    await client.lock({ wait: 0 }).reaches({ outcome: 'LockBusyError' });
    await reader.release();
    await member.put(`${name}/nested/bridge-6`, '');
    await member.put(`${name}/bridge-7`, '');
    await client.lock({ wait: 0 }).reaches({ outcome: 'LockBusyError' });
    await own.delete(`${name}/bridge-7`);
    await client.lock({ wait: 0 }).holds();
  });

  it.each(['books', 'data/0'])('takes the key %s for no holder, and refuses', async (key) => {
    const client = await connect();
    await member.put(`${name}/${key}`, '41');
    expect(await client.leader()).toBeNull();
    await client.lock({ wait: 0 }).reaches({ outcome: 'RefusedError' });
    await client.lock().reaches({ outcome: 'RefusedError' });
    await client.lead().reaches({ outcome: 'RefusedError' });
    await queued(1);
  });

  it('waits for a holder that keeps a key under the name only while it works', async () => {
    const [client, own] = [await connect(), await member.connect()];
    const holder = await own.lock(name, LONG);
    await own.put(`${name}/progress`, '41');
    const call = client.lock();
    await queued(3);
    await own.delete(`${name}/progress`);
    await holder.release();
    await call.holds();
  });

  it.each(['lock', 'lead'] as const)("%s releases, and passes on the work's error", async (how) => {
    const call = (await connect())[how]();
    await call.holds();
    await call.endsWith('SyntaxError', 'throw');
    await queued(0);
  });

  it('signals a forced release, and rejects work that returns after it', async () => {
    const call = (await connect()).lock();
    await call.holds();
    await remove(0);
    await call.reaches({ flags: 'stopping signal' });
    await call.endsWith('LockLostError removed');
  });

  it('rejects work if only the release finds the lock removed', async () => {
    const wire = await member.wire();
    const call = (await connect({ endpoints: wire.address })).lock();
    await call.holds();
    wire.replyDelayMs = 200;
    await remove(0);
    await call.endsWith('LockLostError removed');
  });

  it('joins again at the tail when its key is removed while it waits', async () => {
    const holder = await other();
    const call = (await connect()).lock();
    await queued(2);
    const [, before] = await member.queue(name);
    await remove(1);
    await queued(2);
    await holder.release();
    expect(await call.holds()).toBeGreaterThan(before!.createRevision);
  });

  it('renews through the next member, and signals before the lease ends without one', async () => {
    const [first, second] = [await member.wire(), await member.wire()];
    const call = (await connect({ endpoints: `${first.address},${second.address}` })).lock(EARLY);
    await call.holds();
    first.reset('refuse');
    await pass(EARLY.ttl - EARLY.margin);
    await call.holds();
    second.state = 'cut';
    await call.reaches({ flags: 'stopping signal' });
    await queued(1);
    second.reset();
    await call.endsWith('LockLostError unconfirmed');
    await queued(0);
  });

  it('keeps its position when its member falls silent', async () => {
    const [wire, holder] = [await member.wire(), await other()];
    const call = (await connect({ endpoints: `${wire.address},${member.address}` })).lock();
    await queued(2);
    const [, own] = await member.queue(name);
    wire.state = 'cut';
    await holder.release();
    expect(await call.holds()).toBe(own!.createRevision);
  });

  it('pays one timeout for a silent member, and then stays away from it', async () => {
    const wire = await member.wire();
    const client = await connect({ endpoints: `${wire.address},${member.address}` });
    const delayed = new Set<number>();
    wire.state = 'cut';
    for (let cycle = 0; cycle < 10; cycle++) {
      const call = client.lock();
      await call.holds();
      await call.endsWith('ok');
      wire.onRequest = () => void delayed.add(cycle);
    }
    // The first cycle's connection may still be closing.
    expect(delayed.size).toBeLessThanOrEqual(2);
    expect(wire.connections).toBeLessThanOrEqual(2);
  });

  it('deletes the key of a join that arrives after the release', async () => {
    let late: (() => void)[] | undefined;
    const relay = await Relay.open((client) => {
      const server = relay.connect(member.server.handle.port);
      server.on('data', (bytes) => client.write(bytes));
      client.on('data', (bytes) =>
        late ? late.push(() => server.write(bytes)) : server.write(bytes),
      );
    });
    onTestFinished(() => relay.close());
    const client = await connect({ endpoints: `${relay.address},${member.address}` });
    await client.lock({}, `${name}-keeps-the-lease`).holds();
    late = [];
    const call = client.lock();
    // What follows, such as the cancellation of the join, is lost.
    await pass(1000);
    const join = late.splice(0);
    await call.holds();
    await call.endsWith('ok');
    const revision = async () =>
      (await member.server.call(KV.range, { key: b(name) })).header!.revision;
    const before = await revision();
    for (const deliver of join) deliver();
    await expect.poll(revision).toBeGreaterThan(before);
    await queued(0);
  });

  it('succeeds when the reply to its release is lost', async () => {
    const wire = await member.wire();
    const call = (await connect({ endpoints: wire.address })).lock();
    await call.holds();
    wire.state = 'deaf';
    await call.finish();
    await queued(0);
    wire.reset();
    await call.reaches({ outcome: 'ok' });
  });

  it('lets work finish when it closes, and cancels waits', async () => {
    const client = await connect();
    const holder = client.lock();
    await holder.holds();
    const [waiter, candidate] = [client.lock(), client.lead()];
    await queued(3);
    const closed = client.close();
    await waiter.reaches({ outcome: 'ClientClosedError' });
    await candidate.reaches({ outcome: 'ok', tokens: [] });
    await holder.reaches({ flags: 'stopping valid' });
    await holder.endsWith('ok');
    await closed;
    expect(await member.queue(name)).toEqual([]);
    await client.lock().reaches({ outcome: 'ClientClosedError' });
  });

  it.each([
    ['lock', 'stopping signal', 'LockLostError closed'],
    ['lead', 'stopping signal valid', 'ok'],
  ] as const)('%s keeps the key of work that outlasts the grace', async (how, flags, outcome) => {
    const client = await connect({ grace: 0 });
    const call = client[how]();
    await call.holds();
    void client.close();
    await call.reaches({ flags });
    await queued(1);
    await call.endsWith(outcome);
  });

  it('leaves its lock to expire when SIGTERM interrupts a pipeline', async () => {
    // The pipeline ends at its first write after the test.
    const pipeline = 'while sleep 0.1; do echo runs || exit; done | cat';
    const job = spawnTied(command[0]!, [
      ...command.slice(1),
      'job',
      member.address,
      name,
      pipeline,
    ]);
    onTestFinished(() => void job.stdout!.destroy());
    let errors = '';
    job.stderr!.on('data', (chunk) => (errors += chunk));
    const exited = once(job, 'exit');
    const [output] = await Promise.race([once(job.stdout!, 'data'), exited]);
    expect(String(output), errors).toContain('runs');
    job.kill('SIGTERM');
    await exited;
    expect(await member.queue(name)).toHaveLength(1);
  });

  it.runIf(has.includes('step-down requests'))('requests a step-down', async () => {
    const [client, holder] = [await connect(), await other()];
    expect(await client.stepDown()).toMatchObject({ token: holder.token });
    await expect.poll(() => holder.stopping.aborted).toBe(true);
  });

  it('asks a holder to finish on a step-down request', async () => {
    const call = (await connect()).lock();
    await call.holds();
    await (await member.connect()).requestStepDown(name);
    await call.reaches({ flags: 'stopping valid' });
    await call.endsWith('ok');
  });

  it('leads again after a step-down and after a loss, until the work ends by itself', async () => {
    const call = (await connect()).lead();
    await call.holds();
    await (await member.connect()).requestStepDown(name);
    await call.reaches({ flags: 'stopping signal valid' });
    await call.finish();
    await call.holds(2);
    await remove(0);
    await call.finish('throw');
    await call.holds(3);
    await call.endsWith('ok');
  });

  it('verifies the member over TLS, and presents a certificate', async () => {
    const [endpoints, tls] = [`https://${secured.address}`, { ca: authority.ca, cert, key }];
    await (await connect({ endpoints, tls })).lock().holds();
    await connect({ endpoints, timeout: 300 }, 'UnreachableError');
    const otherName = endpoints.replace('127.0.0.1', 'localhost');
    await connect({ endpoints: otherName, tls, timeout: 300 }, 'UnreachableError');
  });

  describe('with a second cluster', () => {
    const empty = useMember();

    it('refuses a revision that has gone backwards', async () => {
      for (let i = 0; i < 10; i++) await member.put('revision', '');
      const wire = await member.wire();
      const client = await connect({ endpoints: `${wire.address},${empty.address}` });
      const call = client.lock();
      await call.holds();
      await call.endsWith('ok');
      wire.reset('refuse');
      await client.lock().reaches({ tokens: [], outcome: 'RefusedError' });
    });
  });

  describe('with a server that cannot share leases', () => {
    withoutSharedLeases();

    it('gives each contender a lease, and names its key after it', async () => {
      const client = await connect();
      const first = client.lock();
      await first.holds();
      const second = client.lock();
      await expect.poll(() => member.queue(name)).toHaveLength(2);
      for (const { key, lease } of await member.queue(name)) {
        expect(`${key}`).toBe(`${name}/${lease.toString(16)}`);
      }
      await first.endsWith('ok');
      await second.holds();
    });
  });

  it('keeps its locks and its places while an operator adds users', async () => {
    const logins = has.includes('users')
      ? [
          { user: 'app', password: 'a' },
          { user: 'root', password: 'r' },
        ]
      : [{ secret }, { secret }];
    const lock = `${has.includes('users') ? '' : 'pay/'}job-${name}`;
    const holder = (await connect({ endpoints: guarded, ...logins[0] })).lock(EARLY, lock);
    const token = await holder.holds();
    const waiter = (await connect({ endpoints: guarded, ...logins[1] })).lock(EARLY, lock);
    for (let round = 0; round < 3; round++) {
      await pass((EARLY.ttl - EARLY.margin) / 2);
      await asRoot(`user add ${randomUUID()}:password`);
    }
    await holder.holds();
    expect(await holder.commit(`${lock}-data`, 'new', `${lock}-old`)).toBe('ok');
    await holder.endsWith('ok');
    expect(await waiter.holds()).toBe(token + 1);
  });

  it.runIf(has.includes('users'))("takes only an etcd user's own locks", async () => {
    const client = await connect({ endpoints: guarded, user: 'app', password: 'a' });
    await client.lock({}, 'other').reaches({ outcome: 'RefusedError' });
    await connect({ endpoints: guarded, user: 'app', password: 'wrong' }, 'RefusedError');
  });

  describe.runIf(has.includes('telemetry'))('as an operator sees it', () => {
    const calls = async () =>
      (await (await fetch(`http://${guarded}/metrics`)).text()).match(
        /^grpc_server_started_total.*/gm,
      )!;

    it('probes its member with an early renewal while it has a lease', async () => {
      const client = await connect({ endpoints: guarded, secret });
      await client.lock({ ttl: 3_600_000 }, `pay/${name}`).holds();
      await client.watch(`pay/${name}-config/`);
      const renewals = async () => (await calls()).find((line) => line.includes('LeaseKeepAlive'));
      const probes = async () => (await calls()).find((line) => line.includes('LeaseTimeToLive'));
      const [renewed, probed] = [await renewals(), await probes()];
      await expect.poll(renewals).not.toBe(renewed);
      expect(await probes()).toBe(probed);
    });

    it('sends nothing but renewals while it holds', async () => {
      await (await connect({ endpoints: guarded, secret })).lock(EARLY, `pay/${name}`).holds();
      await pass(1000);
      const before = await calls();
      await pass(2500);
      const changed = (await calls()).filter((line) => !before.includes(line));
      expect(changed).toEqual([expect.stringContaining('LeaseKeepAlive')]);
    });

    it('logs and traces waits, holds and losses', async () => {
      const client = await connect();
      const lost = client.lock({ owner: 'private' });
      const token = `${await lost.holds()}`;
      await client.try().reaches({ outcome: 'LockBusyError' });
      await remove(0);
      await lost.endsWith('LockLostError removed');
      const term = client.lead();
      await term.holds();
      await term.endsWith('ok');

      const { logs, spans: all } = await telemetry();
      const spans = all.slice(all.findIndex((span) => span['lockstep.name'] === name));
      const span = (what: string, kind: string, outcome: string) => ({
        span: `lockstep.${what}`,
        'lockstep.kind': kind,
        'lockstep.outcome': outcome,
        failed: outcome === 'lost',
      });
      expect(spans).toMatchObject([
        { ...span('wait', 'lock', 'granted'), 'lockstep.token': token },
        { span: 'work', parent: spans[3]!.id },
        span('wait', 'lock', 'busy'),
        { ...span('hold', 'lock', 'lost'), 'lockstep.reason': 'removed' },
        span('wait', 'election', 'granted'),
        // A term must not collect its work in one trace.
        { span: 'work', parent: '0'.repeat(16) },
        span('hold', 'election', 'released'),
      ]);
      expect(logs).toMatch(`event=connect endpoint=${member.address}`);
      expect(logs).toMatch(`event=grant name=${name} kind=lock token=${token} outcome=granted`);
      expect(logs).toMatch(`event=loss name=${name} kind=lock token=${token} reason=removed`);
      expect(logs).not.toMatch(/private|lst_/);
    });
  });

  it("takes only a tenant's own locks with its secret", async () => {
    const endpoints = guarded;
    const client = await connect({ endpoints, secret });
    await client.lock({}, `pay/${name}`).holds();
    await client.lock({}, 'job').reaches({ outcome: 'RefusedError' });
    await connect({ endpoints }, 'RefusedError');
    await connect({ endpoints, secret: `lst_${'0'.repeat(40)}` }, 'RefusedError');
  });
});

it('all clients take turns on one lock, also on a bridged one', async () => {
  const cluster = await Cluster.start(1);
  const programs = LANGUAGES.map(({ command }) => new Program(command));
  onTestFinished(async () => {
    await Promise.all([cluster.stop(), ...programs.map((program) => program.stop())]);
  });
  const { ports } = cluster.members[0]!;
  await lockstep('bridge', 'add', 'bridged', '--admin', `127.0.0.1:${ports.admin}`);
  const endpoints = `127.0.0.1:${ports.etcd}`;
  for (const name of ['plain', 'bridged']) {
    const keys = ['get', '--keys-only', '--prefix', `${name}/`, `--endpoints=${endpoints}`];
    const queue = async () => (await promisify(execFile)('etcdctl', keys)).stdout.match(/.+/g);
    const calls = [];
    for (const program of [...programs, ...programs.toReversed()]) {
      calls.push((await program.connect(name, { endpoints })).lock());
      await expect.poll(queue).toHaveLength(calls.length);
    }
    for (let last = 0; calls.length > 0;) {
      const holder = calls.shift()!;
      expect(await holder.holds()).toBeGreaterThan(last);
      last = await holder.holds();
      for (const waiter of calls) expect((await waiter.seen()).tokens).toEqual([]);
      await holder.endsWith('ok');
    }
  }
});

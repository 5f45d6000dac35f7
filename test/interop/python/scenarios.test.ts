// One list of scenarios for the Node.js client and both interfaces of the Python client.
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { Credentials } from '@lockstep/listener';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { LONG, useMember } from '../../../packages/client/test/harness.ts';
import { TestAuthority } from '../../support/certificates.ts';
import { Cluster } from '../../support/cluster.ts';
import { spawnTied } from '../../support/processes.ts';
import { PYTHON } from '../../support/python-client.ts';
import { addTenant, setAuth } from '../../support/tenants.ts';
import { pass } from '../../support/until.ts';
import { testsWithFile } from '../consul/servers.ts';
import { type Connect, inNode, inPython, type Program, type Seen, type Times } from './programs.ts';

/** The signal fires 4 s after the last confirmed renewal, long before the lease ends. */
const EARLY = { ttl: 120_000, margin: 116_000 };

const authority = new TestAuthority();
const { cert: certFile, key: keyFile } = await authority.issue('member', ['127.0.0.1']);
const { cert, key } = await authority.issue('program');
const member = useMember();
const secured = useMember(() => ({
  credentials: new Credentials({ certFile, keyFile, trustedCaFile: authority.ca, log() {} }),
}));
let withTenants: Cluster;
let secret: string;
beforeAll(async () => {
  withTenants = await Cluster.start(1);
  const admin = `127.0.0.1:${withTenants.members[0]!.ports.admin}`;
  secret = await addTenant(admin, 'pay');
  await setAuth(admin, true);
});
afterAll(() => Promise.all([authority.remove(), withTenants?.stop()]));

describe.runIf(testsWithFile(PYTHON)).each([
  ['Node.js', inNode],
  ['Python with threads', () => inPython('threads')],
  ['Python with asyncio', () => inPython('asyncio')],
])('%s', (_, start) => {
  let program: Program;
  let name = randomUUID();
  const cleanups: (() => unknown)[] = [];
  beforeAll(() => {
    program = start();
  });
  afterEach(async () => {
    await Promise.all(cleanups.splice(0).map((cleanup) => cleanup()));
    name = randomUUID();
  });
  afterAll(async () => expect(await program.stop()).toBe(''));

  function begin(client: string, how: 'lock' | 'lead', times: Times, lock: string) {
    const id = randomUUID();
    const seen = () => program.seen(id);
    const reaches = (state: Partial<Seen>) => expect.poll(seen).toMatchObject(state);
    const finish = (ending: 'return' | 'throw' = 'return') => program.finish(id, ending);
    program.begin(id, client, how, lock, { ...LONG, ...times });
    cleanups.push(finish);
    async function holds(term = 1): Promise<number> {
      await reaches({ tokens: Array(term).fill(expect.any(Number)), flags: 'valid' });
      return (await seen()).tokens.at(-1)!;
    }
    async function endsWith(outcome: string, ending?: 'throw'): Promise<void> {
      await finish(ending);
      await reaches({ outcome });
    }
    return { seen, reaches, finish, holds, endsWith };
  }

  async function connect(options: Partial<Connect> = {}, outcome = 'ok') {
    const id = randomUUID();
    const all = { endpoints: member.address, timeout: 60_000, grace: 60_000, ...options };
    expect(await program.connect(id, all)).toBe(outcome);
    const close = () => program.close(id);
    cleanups.push(close);
    return {
      close,
      lock: (times: Times = {}, lock: string = name) => begin(id, 'lock', times, lock),
      lead: (times: Times = {}) => begin(id, 'lead', times, name),
    };
  }

  const queued = (length: number) => expect.poll(() => member.queue(name)).toHaveLength(length);
  const remove = async (at: number) => member.delete((await member.queue(name))[at]!.key);
  const other = async (lock: string = name) => (await member.connect()).lock(lock, LONG);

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

  it('waits for a reader, and for any other key under the name', async () => {
    const client = await connect();
    const reader = await (await member.connect()).lock(name, { ...LONG, shared: true });
    await client.lock({ wait: 0 }).reaches({ outcome: 'LockBusyError' });
    await reader.release();
    await member.put(`${name}/data/0`, '');
    await client.lock({ wait: 0 }).reaches({ outcome: 'LockBusyError' });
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

  it("takes only a tenant's own locks with its secret", async () => {
    const endpoints = `127.0.0.1:${withTenants.members[0]!.ports.etcd}`;
    const client = await connect({ endpoints, secret });
    await client.lock({}, 'pay/job').holds();
    await client.lock({}, 'job').reaches({ outcome: 'RefusedError' });
    await connect({ endpoints }, 'RefusedError');
    await connect({ endpoints, secret: `lst_${'0'.repeat(40)}` }, 'RefusedError');
  });
});

// @module-tag release
// @module-tag first

// The scenarios of scenarios.test.ts, continued: what a service needs beside a single lock.
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { createServer as createHttp2Server, type OutgoingHttpHeaders } from 'node:http2';
import type { AddressInfo, Server } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { KV, LEASE } from '../../../packages/adapter-etcd/src/wire/api.ts';
import { Connection } from '../../../packages/client/src/connection/connection.ts';
import { KEEP_ALIVE } from '../../../packages/client/src/etcd.ts';
import { b, LONG, useMember } from '../../../packages/client/test/harness.ts';
import { Relay } from '../../support/relay.ts';
import { isLong } from '../../support/rounds.ts';
import { pass } from '../../support/until.ts';
import { LANGUAGES } from './programs.ts';
import { useStage } from './stage.ts';

const member = useMember();

async function addressOf(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const http2Server = (headers: OutgoingHttpHeaders, body?: string) =>
  createHttp2Server().on('stream', (stream) => {
    stream.on('error', () => undefined).resume();
    if (stream.closed) return;
    stream.respond(headers, { endStream: body === undefined });
    if (body !== undefined) stream.end(body);
  });

async function silentEndpoint(): Promise<string> {
  const relay = await Relay.open((socket) => socket.resume());
  onTestFinished(() => relay.close());
  return relay.address;
}

describe.each(LANGUAGES)('$language', ({ command, has }) => {
  let name: string;
  const { connect, queued, remove, other, telemetry } = useStage(command, member, (next) => {
    name = next;
  });
  const leaseOf = async (lock: string) => (await member.queue(lock))[0]!.lease;
  const revoke = async (lock: string) =>
    member.server.call(LEASE.revoke, { ID: await leaseOf(lock) });
  async function closedWire() {
    const wire = await member.wire();
    wire.reset('refuse');
    return wire;
  }

  describe.each(['lock', 'lead'] as const)('a hold inside %s', (how) => {
    async function start() {
      const inner = `${name}-job`;
      const call = (await connect())[how]({ jobs: inner });
      await call.reaches({ jobs: 1, flags: 'valid' });
      return { call, inner };
    }

    it('is lost alone, and the outer work goes on', async () => {
      const { call, inner } = await start();
      await remove(0, inner);
      await call.reaches({ jobs: 2, ended: 0, flags: 'valid', tokens: [expect.any(Number)] });
      await call.endsWith('ok');
    });

    it.each(['the outer hold', 'both holds'])('ends with the loss of %s', async (what) => {
      const { call, inner } = await start();
      expect(await leaseOf(inner)).toBe(await leaseOf(name));
      await (what === 'both holds' ? revoke(name) : remove(0));
      if (how === 'lock') await call.reaches({ ended: 1, outcome: 'LockLostError removed' });
      else {
        await call.holds(2);
        await call.reaches({ ended: 1 });
        await queued(1, inner);
        await call.endsWith('ok');
      }
      await queued(0, inner);
    });
  });

  it.runIf(has.includes('cancelled waits'))(
    'ends a lead that is cancelled during its clean-up',
    async () => {
      const call = (await connect()).lead();
      await call.holds();
      await (await member.connect()).requestStepDown(name);
      await call.reaches({ flags: 'stopping signal valid' });
      await call.cancel();
      await call.finish();
      await call.reaches({
        outcome: expect.stringMatching(/^(ok|cancelled)$/),
        tokens: [expect.any(Number)],
      });
      await queued(0);
    },
  );

  it('leaves a hold without a block to expire when it closes', async () => {
    const client = await connect({ grace: 0 });
    const call = client.try();
    await call.holds();
    void client.close();
    await call.reaches({ flags: 'stopping signal' });
    await pass(300);
    expect(await member.queue(name)).toHaveLength(1);
    await call.endsWith('LockLostError closed');
  });

  it('fails the disposal of a hold if only the release finds it removed', async () => {
    const wire = await member.wire();
    const call = (await connect({ endpoints: wire.address })).try();
    await call.holds();
    wire.replyDelayMs = 200;
    await remove(0);
    await call.endsWith('LockLostError removed');
  });

  it('campaigns on while the cluster is full, and logs why', async () => {
    const client = await connect();
    const call = client.lead();
    await call.holds();
    await member.setFull(true);
    try {
      await revoke(name);
      await call.reaches({ flags: 'stopping signal' });
      await call.finish();
      await expect.poll(async () => (await telemetry()).logs).toMatch('space exceeded');
      await client.lock().reaches({ outcome: 'RefusedError' });
    } finally {
      await member.setFull(false);
    }
    await call.holds(2);
  });

  it('does not wait behind its own dead key after a long outage', async () => {
    const wire = await member.wire();
    const client = await connect({ endpoints: wire.address, timeout: 1000, lazy: true });
    const call = client.lead({ ttl: 2000 });
    await call.reaches({ tokens: [expect.any(Number)] });
    wire.reset('refuse');
    // A lease does not age while a cluster is down. Here it is renewed instead.
    const [id, direct] = [await leaseOf(name), new Connection({ endpoints: member.address })];
    const renew = () => direct.call(KEEP_ALIVE, { id }).catch(() => undefined);
    const renewals = setInterval(renew, 200);
    onTestFinished(() => void [clearInterval(renewals), direct.close()]);
    await call.reaches({ flags: 'stopping signal' });
    await call.finish();
    await pass(3500);
    wire.reset();
    await call.reaches({ tokens: [expect.any(Number), expect.any(Number)] });
  });

  it('follows a configuration whatever its parser or listener throws', async () => {
    await member.put(`${name}/a`, '1');
    const reaches = await (await connect()).watch(`${name}/`);
    await member.put(`${name}/a`, 'fatal');
    await reaches({ value: 'a=1', failed: true });
    for (const value of ['loud', '2']) {
      await member.put(`${name}/a`, value);
      await reaches({ value: `a=${value}` });
    }
    await reaches({ connected: true, failed: false });
  });

  describe('keys', () => {
    it('are put, listed in order and deleted', async () => {
      const client = await connect();
      const entries = [];
      for (const [key, value] of Object.entries({ é: '1', b: '', a: '3' })) {
        const revision = await client.put(`${name}/${key}`, value);
        entries.unshift({ key: `${name}/${key}`, value, revision });
      }
      await client.put(`${name}0`, 'beside the prefix');
      expect(await client.list(`${name}/`)).toEqual(entries);
      expect(await client.entry(`${name}/b`)).toEqual(entries[1]);
      expect([await client.delete(`${name}/b`), await client.delete(`${name}/b`)]).toEqual([
        true,
        false,
      ]);
      expect([await client.entry(`${name}/b`), await client.list(`${name}/b`)]).toEqual([null, []]);
      expect([await client.put('', ''), await client.put(name, '', -1)]).toEqual([
        'invalid',
        'invalid',
      ]);
    });

    it('are written only at the expected revision', async () => {
      const client = await connect();
      const first = (await client.put(name, '1', 0)) as number;
      expect(await client.put(name, 'again', 0)).toBe('ConflictError');
      const second = (await client.put(name, '2', first)) as number;
      expect(await client.put(name, 'stale', first)).toBe('ConflictError');
      expect(await client.delete(name, first)).toBe('ConflictError');
      expect(await client.entry(name)).toEqual({ key: name, value: '2', revision: second });
      expect(await client.delete(name, second)).toBe(true);
      expect(await client.put(name, 'deleted', second)).toBe('ConflictError');
    });

    it("are listed beyond gRPC's usual 4 MiB", async () => {
      for (let n = 0; n < 5; n++) await member.put(`${name}/${n}`, 'x'.repeat(1_000_000));
      const entries = await (await connect()).list(`${name}/`);
      expect(entries.map(({ value }) => value.length)).toEqual(Array(5).fill(1_000_000));
    });

    it('are not written again when the reply is lost', async () => {
      const wire = await member.wire();
      const client = await connect({ endpoints: `${wire.address},${member.address}` });
      const read = async () => (await member.server.call(KV.range, { key: b(name) })).kvs;
      await client.get(name);
      wire.state = 'deaf';
      const outcome = client.put(name, 'once');
      await expect.poll(read).toHaveLength(1);
      wire.reset();
      expect(await outcome).toBe('UnknownOutcomeError');
      expect(await read()).toMatchObject([{ version: 1 }]);
    });
  });

  it('starts while the cluster is down', async () => {
    const wire = await closedWire();
    await member.put(`${name}-config/a`, '1');
    const client = await connect({ endpoints: wire.address, timeout: 1000, lazy: true });
    const reaches = await client.watch(`${name}-config/`, 'ok', 'initial');
    const [followed, call] = [await client.follow(), client.lead({ owner: 'me' })];
    await client.lock({}, `${name}-2`).reaches({ outcome: 'UnreachableError' });
    await reaches({ value: 'initial', connected: false });
    expect(await client.status()).toMatchObject({ connected: false });
    wire.reset();
    const token = await call.holds();
    await reaches({ value: 'a=1', connected: true, failed: false });
    await expect.poll(followed).toContainEqual({ value: 'me', token });
    expect(`${(await member.queue(name))[0]!.key}`).toMatch(/\/[\da-f]+-\d+$/);
  });

  it('follows the leader, also through an outage', async () => {
    const [wire, rival] = [await member.wire(), await member.connect()];
    const followed = await (await connect({ endpoints: wire.address })).follow();
    const expected: unknown[] = [];
    const sees = (leader: unknown) =>
      expected.push(leader) && expect.poll(followed).toEqual(expected);
    await sees(null);
    await other(`${name}/nested`);
    const first = await rival.campaign(name, 'ann', LONG);
    await sees({ value: 'ann', token: first.token });
    const next = rival.campaign(name, 'bob', LONG);
    await queued(3);
    await first.proclaim('anne');
    await sees({ value: 'anne', token: first.token });
    wire.reset('refuse');
    await first.release();
    wire.reset();
    await sees({ value: 'bob', token: (await next).token });
    await (await next).release();
    await sees(null);
  });

  describe('a semaphore', () => {
    it('has as many holders as permits, in order of arrival', async () => {
      const client = await connect();
      const calls = [];
      for (let count = 1; count <= 4; count++) {
        calls.push(client.semaphore(2));
        await queued(count);
      }
      const [first, second, third, last] = calls;
      await Promise.all([first!.holds(), second!.holds()]);
      await client.semaphore(2, { wait: 0 }).reaches({ outcome: 'LockBusyError' });
      expect((await third!.seen()).tokens).toEqual([]);
      await second!.endsWith('ok');
      await third!.holds();
      expect((await last!.seen()).tokens).toEqual([]);
      await remove(0);
      await last!.holds();
      await first!.endsWith('LockLostError removed');
    });

    it('excludes a lock, and refuses another number of permits', async () => {
      const [client, holder] = [await connect(), await other()];
      await client.semaphore(3, { wait: 0 }).reaches({ outcome: 'LockBusyError' });
      await holder.release();
      await client.semaphore(3).holds();
      await client.semaphore(3, { wait: 0 }).holds();
      await client.lock({ wait: 0 }).reaches({ outcome: 'LockBusyError' });
      await client.semaphore(2).reaches({ outcome: 'RefusedError' });
      await client.semaphore(0).reaches({ outcome: 'invalid' });
      await queued(2);
    });
  });

  describe('several locks', () => {
    it('are held together or not at all, under one token', async () => {
      const [client, second] = [await connect(), `${name}-2`];
      const holders = [await other(), await other(second)];
      const call = client.locks([name, second, name]);
      await queued(2, second);
      await holders[0]!.release();
      await client.locks([`${name}-3`, second], { wait: 0 }).reaches({ outcome: 'LockBusyError' });
      await queued(0, `${name}-3`);
      expect((await call.seen()).tokens).toEqual([]);
      await holders[1]!.release();
      const keys = [{ createRevision: await call.holds() }];
      expect([await member.queue(name), await member.queue(second)]).toMatchObject([keys, keys]);
      expect(await call.commit(`${second}/data`, '', 'none')).toBe('invalid');
      await call.endsWith('ok');
      expect([await member.queue(name), await member.queue(second)]).toEqual([[], []]);
    });

    it('are lost with any one of them', async () => {
      const wire = await member.wire();
      const client = await connect({ endpoints: wire.address });
      const names = Array.from({ length: 41 }, (_, n) => `${name}-${n}`);
      for (const wrong of [[], names]) await client.locks(wrong).reaches({ outcome: 'invalid' });
      const watched = client.locks(names.slice(1));
      await watched.holds();
      await remove(0, names[40]);
      await watched.reaches({ flags: 'stopping signal' });
      await watched.endsWith('LockLostError removed');
      const call = client.locks(names.slice(0, 2));
      await call.holds();
      wire.replyDelayMs = 200;
      await remove(0, names[1]);
      expect(await call.commit(`data-${name}`, 'stale', 'none')).toBe('LockLostError removed');
    });
  });

  describe('the status', () => {
    it('names holds, terms and work that has outlived its hold', async () => {
      const client = await connect();
      const [one, two] = [`${name}-1`, `${name}-2`];
      const [term, job] = [client.lead(), client.locks([two, one])];
      await Promise.all([term.holds(), job.holds()]);
      const idle = { connected: true, holding: [], leading: [], overdue: [] };
      await expect.poll(client.status).toEqual({ ...idle, holding: [one, two], leading: [name] });
      await term.endsWith('ok');
      await revoke(one);
      await expect.poll(client.status).toEqual({ ...idle, overdue: [one, two] });
      await job.endsWith('LockLostError removed');
      await expect.poll(client.status).toEqual(idle);
    });

    it('shows an outage and its end to an idle client', async () => {
      const wire = await member.wire();
      const client = await connect({ endpoints: wire.address, timeout: 3000, lazy: true });
      const is = (connected: boolean) => expect.poll(client.status).toMatchObject({ connected });
      await is(true);
      wire.state = 'cut';
      await is(false);
      wire.reset();
      await is(true);
      await client.close();
      await is(false);
    });
  });

  describe('endpoints', () => {
    it('are written as people write them', async () => {
      const { address } = member;
      const closed = (await closedWire()).address;
      for (const endpoints of [
        ...[`${closed}, ${address},`, ` ${closed}\n\t${address} `, `HTTP://${address}/`],
        address.replace('127.0.0.1', 'LocalHost'),
      ]) {
        expect(await (await connect({ endpoints })).get(name), endpoints).toBe(null);
      }
      // A client that is never used only parses them.
      await connect({ endpoints: 'etcd_1:2379,etcd.svc.,[::1]:2379,https://etcd', lazy: true });
    });

    it('that are bad do not hide a good one', async () => {
      const grpc = { 'content-type': 'application/grpc', 'grpc-status': '12' };
      const servers = [
        createHttpServer((_, response) => response.writeHead(404).end('not found')),
        ...[404, 403, 200].map((status) => http2Server({ ':status': status }, 'a web page')),
        http2Server(grpc),
      ];
      const bad = [(await closedWire()).address, ...(await Promise.all(servers.map(addressOf)))];
      for (const first of [...bad, await silentEndpoint()]) {
        const client = await connect({ endpoints: `${first},${member.address}`, lazy: true });
        expect(await client.put(name, first), first).toEqual(expect.any(Number));
      }
      await (await connect({ endpoints: `${bad},${member.address}` })).lock().holds();
    });

    it.runIf(isLong)('that are silent leave time for a good one', async () => {
      const silent = [await silentEndpoint(), await silentEndpoint(), await silentEndpoint()];
      await connect({ endpoints: `${silent},${member.address}`, timeout: 10_000 });
    });
  });
});

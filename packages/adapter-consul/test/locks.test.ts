import { encodeBind, encodeUnbind } from '@lockstep/state-machine';
import { describe, expect, it } from 'vitest';
import { CONSUL_KEY_HOLDS, CONSUL_NAMED_HOLDS, ConsulApi } from '../src/index.ts';
import { encodeTxn, NEVER_OUTDATED } from '../src/procedures/txn.ts';
import { operation } from '../src/state/operation.ts';
import { apply, openPort, random, scheduler } from './open-port.ts';

describe('a lock', () => {
  it('has the revision of its grant as its token, whatever happens to the key', async () => {
    const { ask, text, entry, session } = await openPort();
    const [me, other] = [await session(), await session()];
    const { token } = await ask(`PUT kv/l?acquire=${me}`, '1');
    expect(await entry('l')).toMatchObject({ ModifyIndex: token, LockIndex: 1, Session: me });
    expect(await ask(`PUT kv/l?acquire=${other}`)).toMatchObject({ text: 'false', token: NaN });
    expect(await text(`PUT kv/l?release=${other}`)).toBe('false');
    expect((await ask(`PUT kv/l?acquire=${me}`, '2')).token).toBe(token);
    await ask('PUT kv/l', '3');
    expect((await ask('GET kv/l?raw')).token).toBe(token);
    await ask('DELETE kv/l');
    const next = await ask(`PUT kv/l?acquire=${other}`);
    expect(next.token).toBeGreaterThan(token);
    expect(await text(`PUT kv/l?release=${other}&flags=4`, 'x')).toBe('true');
    expect(await entry('l')).not.toHaveProperty('Session');
    expect(await entry('l')).toMatchObject({ LockIndex: 1, Flags: 4, Value: 'eA==' });
    expect((await ask('GET kv/l')).token).toBeNaN();
  });

  it.each([
    [true, 500],
    [false, 200],
  ])(
    'with a later acquire (%s), an abandoned release that had to wait gets %i',
    async (isRetaken, status) => {
      const { ask, entry, session, replica, clock } = await openPort();
      const me = await session();
      await ask(`PUT kv/l?acquire=${me}`);
      const api = new ConsulApi({ replica, clock, random, scheduler, datacenter: 'dc1' });
      const peer = { protocol: 'consul', host: '', describe: () => ({}), close() {} };
      const flow = replica.clients.connect(peer).newFlow();
      let start = () => {};
      flow.read = (_kind, _bytes, task) => {
        start = () => flow.run(task);
      };
      const release = { method: 'PUT', path: '/v1/kv/l', query: new Map([['release', me]]) };
      const answer = new Promise((reply) =>
        api.handle({ ...release, body: new Uint8Array(), isAbandoned: true, flow, reply } as never),
      );
      if (isRetaken) await ask(`PUT kv/l?acquire=${me}`);
      start();
      expect(await answer).toMatchObject({ status });
      expect((await entry('l')).Session).toBe(isRetaken ? me : undefined);
      api.queries.close();
    },
  );

  it.each([
    ['release', 200],
    ['delete', 404],
  ])('ends after twice the TTL, and then stays closed: %s', async (Behavior, status) => {
    const { ask, text, session, pass } = await openPort();
    const [me, other] = [await session({ ttl: '10.0s', lockdelay: 5, Behavior }), await session()];
    await ask(`PUT kv/l?acquire=${me}`);
    pass(19_000);
    expect((await ask(`PUT session/renew/${me}`)).status).toBe(200);
    pass(19_999);
    expect(await text('GET kv/l')).toContain(me);
    pass(1);
    expect(await ask('GET kv/l')).toMatchObject({ status, text: expect.not.stringContaining(me) });
    expect((await ask(`PUT session/renew/${me}`)).status).toBe(404);
    await ask('DELETE kv/l');
    pass(4999);
    expect(await text(`PUT kv/l?acquire=${other}`)).toBe('false');
    pass(1);
    expect(await text(`PUT kv/l?acquire=${me}`)).toBe(`invalid session "${me}"`);
    expect(await text(`PUT kv/l?acquire=${other}`)).toBe('true');
  });

  it('stays closed for at most a minute after a destroy, and not after a release', async () => {
    const { ask, text, session, pass } = await openPort();
    const [me, other] = [await session({ LockDelay: '5m' }), await session()];
    for (const key of ['kept', 'released']) await ask(`PUT kv/${key}?acquire=${me}`);
    await ask(`PUT kv/released?release=${me}`);
    await ask(`PUT session/destroy/${me}`);
    expect(await text(`PUT kv/released?acquire=${other}`)).toBe('true');
    pass(59_999);
    expect(await text(`PUT kv/kept?acquire=${other}`)).toBe('false');
    pass(1);
    expect(await text(`PUT kv/kept?acquire=${other}`)).toBe('true');
  });
});

describe('a late request', () => {
  const seenBy = ({ state }) => ({
    revision: state.revision,
    time: state.time,
    term: state.appliedTerm,
  });

  it.each(['unlock', 'delete', 'delete-cas', 'delete-tree'] as const)(
    'does not end what the session has acquired again: %s',
    async (verb) => {
      const { ask, entry, session, replica } = await openPort();
      const me = await session();
      const { token: index } = await ask(`PUT kv/l?acquire=${me}`);
      const operations = [operation(verb, 'l', { session: me, index })];
      const late = encodeTxn({ seen: seenBy(replica), operations });
      await ask(`PUT kv/l?acquire=${me}`);
      expect(await apply(replica, late)).toMatchObject({ result: 'outdated' });
      expect((await entry('l')).Session).toBe(me);
    },
  );

  it('does not undo a newer write, after an election or a second', async () => {
    const { ask, text, replica, pass } = await openPort();
    const [seen, operations] = [seenBy(replica), [operation('set', 'a')]];
    await ask('PUT kv/a', 'new');
    await apply(replica, encodeTxn({ seen: { ...seen, term: seen.term - 1 }, operations }));
    pass(1500);
    await apply(replica, encodeTxn({ seen, operations }));
    expect(await text('GET kv/a?raw')).toBe('new');
  });

  const acquire = (key: string, session: string) =>
    encodeTxn({ seen: NEVER_OUTDATED, operations: [operation('lock', key, { session })] });

  it.each([
    ['DELETE kv/jobs/?recurse', ''],
    ['DELETE kv/jobs/1', ''],
    ['PUT kv/jobs/1?release=ID', ''],
    ['PUT txn', [{ KV: { Verb: 'delete-tree', Key: 'jobs' } }]],
  ])('succeeds although an acquire overtakes each attempt: %s', async (line, body) => {
    const { ask, session, replica } = await openPort({}, 4);
    const me = await session();
    const submit = replica.submit.bind(replica);
    replica.submit = (command, waiter) => {
      submit(acquire('jobs/1', me));
      return submit(command, waiter);
    };
    expect((await ask(line.replace('ID', me), body)).status).toBe(200);
    expect((await ask('GET kv/jobs/1')).text).not.toContain(me);
  });

  it('does not end a newer grant after an election or a second, although it insists', async () => {
    const { entry, session, replica, pass } = await openPort({}, 4);
    const me = await session();
    await apply(replica, acquire('l', me));
    const seen = seenBy(replica);
    const txn = { seen, operations: [operation('delete', 'l')], insists: true };
    await apply(replica, acquire('l', me));
    await apply(replica, encodeTxn({ ...txn, seen: { ...seen, term: seen.term - 1 } }));
    pass(1500);
    await apply(replica, encodeTxn(txn));
    expect((await entry('l')).Session).toBe(me);
  });

  it('is applied after all if its client still waits', async () => {
    const { ask, replica, clock } = await openPort();
    replica.setContact(false);
    const both = Promise.all([ask('PUT kv/a', '1'), ask('PUT kv/a', '2')]);
    await expect.poll(() => replica.status().pendingCommands).toBe(2);
    clock.advance(1500);
    replica.setContact(true);
    expect(await both).toMatchObject([{ text: 'true' }, { text: 'true' }]);
    expect((await ask('GET kv/a')).index).toBe(3);
  });

  it('leaves no session behind if its client has gone', async () => {
    const { raw, json, replica, server } = await openPort();
    replica.setContact(false);
    const socket = raw('PUT /v1/session/create HTTP/1.1\r\nHost: a\r\n\r\n');
    await expect.poll(() => replica.status().pendingCommands).toBe(1);
    socket.destroy();
    await expect.poll(() => server.counts!().connections).toBe(0);
    replica.setContact(true);
    await expect.poll(() => replica.state.revision).toBe(3);
    expect(await json('GET session/list')).toEqual([]);
  });
});

describe('a bridged lock', () => {
  async function bridged() {
    const port = await openPort();
    const places = [
      { keyspace: CONSUL_NAMED_HOLDS.id, location: 'jobs/' },
      { keyspace: CONSUL_KEY_HOLDS.id, location: 'leader/' },
    ];
    await apply(port.replica, encodeBind({ name: 'jobs/*', places }));
    return { ...port, me: await port.session(), other: await port.session() };
  }

  it("shows another place's holder as Go's Lock expects, and lets no client change that", async () => {
    const { ask, text, txn, entry, me, other, replica } = await bridged();
    const { token } = await ask(`PUT kv/leader/a?acquire=${other}`);
    const mirror = await ask('GET kv/jobs/a/.lock');
    expect(mirror).toMatchObject({ token, text: expect.stringContaining(':3304740253564472344,') });
    const { Session } = await entry('jobs/a/.lock');
    for (const line of ['PUT kv/jobs/a/.lock', 'DELETE kv/jobs/a/.lock', 'DELETE kv/j?recurse']) {
      expect((await ask(line)).status).toBe(403);
    }
    expect((await txn({ Verb: 'delete', Key: 'jobs/a/.lock' })).status).toBe(409);
    expect(await text(`PUT kv/jobs/a/.lock?release=${Session}`)).toBe('false');
    expect(await text(`PUT kv/jobs/a/.lock?acquire=${Session}`)).toContain('invalid session');
    expect(await text(`PUT kv/jobs/a/.lock?acquire=${me}`)).toBe('false');
    await apply(replica, encodeUnbind('jobs/*'));
    expect((await ask('GET kv/jobs/a/.lock')).status).toBe(404);
  });

  it('refuses a key that looks bridged by a pattern, but would not be', async () => {
    const { ask, me } = await bridged();
    const refused = await ask(`PUT kv/leader/a/.lock?acquire=${me}`);
    expect(refused).toMatchObject({ status: 403, text: expect.stringContaining('*/.lock') });
  });

  it('gives a turn to a client that only waits in a read, and keeps its key', async () => {
    const { ask, text, entry, me, other, queries, replica } = await bridged();
    await ask('PUT kv/jobs/a/.lock?flags=7', 'mine');
    await ask(`PUT kv/leader/a?acquire=${other}`);
    const { index } = await ask('GET kv/jobs/a/.lock');
    const waiting = ask(`GET kv/jobs/a/.lock?index=${index}`);
    await expect.poll(() => [queries(), replica.state.revision]).toEqual([1, index + 1]);
    await ask(`PUT kv/leader/a?release=${other}`);
    expect(await text(`PUT kv/leader/a?acquire=${other}`)).toBe('false');
    expect((await waiting).text).not.toContain('Session');
    expect(await entry('jobs/a/.lock')).toMatchObject({ Flags: 7, Value: btoa('mine') });
    const granted = await ask(`PUT kv/jobs/a/.lock?acquire=${me}`);
    expect(granted).toMatchObject({ text: 'true', token: index + 1 });
  });

  it("gives the holder's own watch no turn, and closes all places in a lock-delay", async () => {
    const { ask, text, me, other, queries, replica, pass } = await bridged();
    const { token } = await ask(`PUT kv/jobs/a/.lock?acquire=${me}`);
    const watch = ask(`GET kv/jobs/a/.lock?consistent&index=${token}`);
    await expect.poll(queries).toBe(1);
    await ask('GET kv/any');
    expect(replica.state.revision).toBe(token);
    await ask(`PUT session/destroy/${me}`);
    expect((await watch).text).not.toContain('Session');
    expect(await text(`PUT kv/leader/a?acquire=${other}`)).toBe('false');
    pass(15_000);
    expect(await text(`PUT kv/leader/a?acquire=${other}`)).toBe('true');
  });
});

import type { LockObserver } from '@lockstep/replica';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { LockStreamClient } from '../../../test/support/lock-stream.ts';
import { until } from '../../../test/support/until.ts';
import { LockMonitor, LockStream, lockRoutes } from '../src/index.ts';
import { type OpenAdmin, openAdmin } from './open-admin.ts';

/** An adapter whose locks are a Map that the test changes. */
function mapAdapter(name: string, more = {}) {
  const locks = new Map<string, string>();
  const adapter = {
    name,
    locks,
    observer: undefined as unknown as LockObserver,
    listLocks: () => [],
    grant(key: string, owner = 'a') {
      locks.set(key, owner);
      adapter.observer.granted(key, owner, 1, 0);
    },
    inspectLocks(_state, observer) {
      adapter.observer = observer;
      return {
        applied() {},
        keys: () => locks.keys(),
        summary: (key) =>
          locks.has(key) ? { owner: locks.get(key), token: 1, waiters: 0 } : undefined,
        holders: () => [],
        queue: () => [],
        ...more,
      };
    },
  };
  return adapter;
}

let open: OpenAdmin;
let monitor: LockMonitor;
let port: number;
let plain: ReturnType<typeof mapAdapter>;
let bridge: ReturnType<typeof mapAdapter>;
const options = { cluster: { view: () => ({}), eventsAfter: () => [] }, stalledMs: 600_000 };
let streamOptions: typeof options;

beforeEach(async () => {
  const routes = [];
  open = await openAdmin({ routes });
  port = open.admin.port;
  plain = mapAdapter('plain');
  bridge = mapAdapter('bridge', { represents: (_protocol, key) => key.startsWith('bridged/') });
  const row = { door: 'old', name: 'öld', holder: 'mé', token: 7, waiters: 0 };
  monitor = new LockMonitor(open.replica, [plain, bridge, { name: 'old', listLocks: () => [row] }]);
  streamOptions = { ...options, monitor };
  routes.push(...lockRoutes(monitor), new LockStream(streamOptions));
});
afterEach(() => open.close());

const get = async (path: string) => (await fetch(`http://127.0.0.1:${port}/api/${path}`)).json();

it('sends a large table and a burst of changes in slices, in order', async () => {
  for (let i = 0; i < 2500; i++) plain.locks.set(`old-${i}`, 'a');
  const client = await LockStreamClient.open(port);
  const names = Array.from({ length: 5000 }, (_, i) => `new-${i}`);
  for (const name of names) plain.grant(name);
  await client.until(() => client.table.size === 7501);
  expect(client.events.map(({ name }) => name)).toEqual(names);
  const sizes = client.messages.map((message) => message.locks?.length ?? 0);
  expect(Math.max(...sizes)).toBeLessThanOrEqual(2000);
});

it.each([
  ['count', 70_000, 'a'],
  ['bytes', 10, 'a'.repeat(2 ** 20)],
])('starts again when the journal overflows in %s', async (_, count, owner) => {
  const client = await LockStreamClient.open(port);
  plain.observer.ended('stuck', 'a', 1, 5, { kind: 'forced', cause: 'unlock', by: 'ops' });
  for (let i = 0; i < count; i++) plain.grant('busy', owner);
  expect(await client.closed).toBe(1013);
  const next = await LockStreamClient.open(port, '', client);
  expect([next.resumed, next.table.has('plain busy')]).toEqual([false, true]);
  expect((await get('lock?protocol=plain&name=stuck')).history).toMatchObject([{ by: 'ops' }]);
  expect((await get('lock?protocol=plain&name=busy')).history.length).toBeLessThanOrEqual(100);
});

it('starts again after a snapshot was installed', async () => {
  const client = await LockStreamClient.open(port);
  plain.locks.set('from the snapshot', 'a');
  open.replica.skip(1, 1);
  expect(await client.closed).toBe(1013);
  const next = await LockStreamClient.open(port, '', client);
  expect([next.resumed, next.table.has('plain from the snapshot')]).toEqual([false, true]);
});

it('disconnects a client that stops reading', async () => {
  const { socket } = await LockStreamClient.open(port);
  socket.on('error', () => {}).pause();
  streamOptions.stalledMs = 1;
  // Only a write shows a paused socket that its peer has gone.
  const isGone = () =>
    new Promise<boolean>((resolve) => socket.ping('', true, (error) => resolve(!!error)));
  await until(isGone, 30_000);
  socket.terminate();
});

it('shows one row for a lock that another adapter represents', async () => {
  const client = await LockStreamClient.open(port, 'prefix=bridged/');
  plain.grant('bridged/job');
  bridge.grant('bridged/job');
  await client.until(() => client.events.length > 0);
  expect(client.events).toMatchObject([{ protocol: 'bridge' }]);
  expect((await get('locks?prefix=bridged/')).locks).toMatchObject([{ protocol: 'bridge' }]);
});

it('lists the locks of an adapter that has only listLocks', async () => {
  const lock = { protocol: 'old', name: 'öld', holder: 'mé', token: 7, waiters: 0 };
  expect((await get('locks')).locks).toEqual([lock]);
});

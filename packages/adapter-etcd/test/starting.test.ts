import { once } from 'node:events';
import { type ClientRequest, request } from 'node:http';
import { connect } from 'node:http2';
import { StartGate } from '@lockstep/listener';
import { expect, it, onTestFinished, vi } from 'vitest';
import { KV } from '../src/wire/api.ts';
import { b, EtcdFixture } from './etcd-fixture.ts';

/** A member that still replays its log. */
async function starting() {
  const startGate = new StartGate();
  const server = await EtcdFixture.open({ settings: { startGate } });
  onTestFinished(() => server.close());
  server.replica.setServing(false);
  const origin = `http://127.0.0.1:${server.handle.port}`;
  const waits = vi.spyOn(startGate, 'whenOpen');
  /** Returns when the member holds the request. */
  async function post(path: string, body = '{"key":"aw=="}'): Promise<ClientRequest> {
    const sent = request(`${origin}/v3/${path}`, { method: 'POST', agent: false });
    sent.on('error', () => undefined).end(body);
    // The connection waits first, and then the call.
    await expect.poll(() => waits.mock.calls.length).toBe(2);
    return sent;
  }
  function start(): void {
    server.replica.setServing(true);
    startGate.open();
  }
  return { server, startGate, origin, post, start };
}

async function firstChunk(sent: ClientRequest): Promise<string> {
  const [response] = await once(sent, 'response');
  const [chunk] = await once(response, 'data');
  sent.destroy();
  return String(chunk);
}

it('holds a write until the member has started', async () => {
  const { server, post, start } = await starting();
  const put = await post('kv/put');
  start();
  expect(await firstChunk(put)).toContain('"header"');
  expect((await server.call(KV.range, { key: b('k') })).count).toBe(1);
});

it('refuses a held write if the member gives up waiting', async () => {
  const { startGate, post } = await starting();
  const put = await post('kv/put');
  startGate.open();
  expect(await firstChunk(put)).toContain('no leader');
});

it('drops a held write whose client has gone', async () => {
  const { server, post, start } = await starting();
  (await post('kv/put')).destroy();
  await expect.poll(() => server.handle.counts!().connections).toBe(0);
  start();
  expect((await server.call(KV.range, { key: b('k') })).count).toBe(0);
});

it('holds a watch with its request', async () => {
  const { post, start } = await starting();
  const watch = await post('watch', '{"create_request":{"key":"aw=="}}');
  start();
  expect(await firstChunk(watch)).toContain('"created":true');
});

it('sends its HTTP/2 settings early only to a client that sends a call without them', async () => {
  const { origin, start } = await starting();
  const [patient, eager] = [connect(origin), connect(origin)];
  for (const session of [patient, eager]) {
    session.on('error', () => undefined);
    onTestFinished(() => session.destroy());
  }
  const order: string[] = [];
  const greeted = once(patient, 'remoteSettings').then(() => order.push('settings'));
  await once(eager.request({ ':path': '/' }).resume(), 'response');
  await fetch(`${origin}/version`);
  order.push('start');
  start();
  await greeted;
  expect(order).toEqual(['start', 'settings']);
});

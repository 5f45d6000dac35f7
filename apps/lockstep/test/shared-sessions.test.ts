import { once } from 'node:events';
import { request } from 'node:http';
import { json } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { sharedSessionAlarms } from '../src/adapters/consul.ts';
import { operatedMember } from './operated-member.ts';

// Other systems have only one loopback address.
it.runIf(process.platform === 'linux').each([
  ['acquires with the same session', 'scheduler', 'PUT', true],
  ['finds that the same session holds the key', 'scheduler', 'GET', true],
  ['acquires with its own session', 'scheduler-2', 'PUT', false],
  ['reads the key, and has its own session', 'scheduler-2', 'GET', false],
  ['only monitors the sessions and the key', 'scheduler', 'GET', false],
])('doctor judges a second machine that %s', async (what, name, method, warns) => {
  const { cluster, replica, ports, pass, run, consul } = await operatedMember();
  cluster.addCheck(() => sharedSessionAlarms(replica));
  async function campaign(localAddress: string, Name: string, lastMethod: string) {
    async function call(method: string, path: string, body?: object) {
      const url = `http://127.0.0.1:${ports.consul}/v1/${path}`;
      const sent = request(url, { method, localAddress }).end(JSON.stringify(body));
      return json((await once(sent, 'response'))[0]);
    }
    if (!what.includes('monitors')) await call('GET', 'agent/self');
    const found = (await call('GET', 'session/list')).find((one) => one.Name === Name);
    const { ID } = found ?? (await call('PUT', 'session/create', { Name }));
    await call(lastMethod, lastMethod === 'PUT' ? `kv/leader?acquire=${ID}` : 'kv/leader');
    return ID;
  }
  async function isReported(): Promise<boolean> {
    pass(1000);
    return (await run('doctor')).out.includes('seem to share the Consul session');
  }
  await campaign('127.0.0.2', 'scheduler', 'PUT');
  const id = await campaign('127.0.0.2', 'scheduler', 'PUT');
  await consul('GET kv/leader');
  expect(await isReported()).toBe(false);
  await campaign('127.0.0.3', name, method);
  expect(await isReported()).toBe(warns);
  await consul(`PUT session/destroy/${id}`);
  expect(await isReported()).toBe(false);
});

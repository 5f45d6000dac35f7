// @module-tag release

import { once } from 'node:events';
import { get } from 'node:http';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { MAIN } from '../support/cluster.ts';
import { freePortRange } from '../support/ports.ts';
import { memberEnvironment, spawnTied } from '../support/processes.ts';

/** Starts a demo with one Consul key. The result reads that key under a host name. */
async function startDemo(variables = {}): Promise<(host: string) => Promise<string>> {
  const base = await freePortRange(6);
  const words = [MAIN, 'demo', '--members', '1', '--base-port', String(base)];
  const demo = spawnTied(process.execPath, words, {
    env: { ...memberEnvironment(), ...variables },
  });
  const ended = once(demo, 'close');
  onTestFinished(async () => {
    demo.kill('SIGTERM');
    await ended;
  });
  for await (const line of createInterface(demo.stdout!)) if (line.includes('Ctrl-C')) break;
  demo.stdout!.resume();
  const port = base + 5;
  const url = `http://127.0.0.1:${port}/v1/kv/greeting`;
  await fetch(url, { method: 'PUT', body: 'hello' });
  return async (host) => {
    const headers = { host: `${host}:${port}` };
    const [response] = await once(get(`${url}?raw`, { headers, agent: false }), 'response');
    return `${response.statusCode} ${await text(response)}`;
  };
}

it("the demo serves Consul's keys only under this machine's names", async () => {
  const readAs = await startDemo();
  expect(await readAs('rebound.test')).toMatch(/^421 /);
  for (const host of ['127.0.0.1', 'localhost', '[::1]', 'host.docker.internal']) {
    expect(await readAs(host)).toBe('200 hello');
  }
});

it('the demo accepts the names in LOCKSTEP_HOST_WHITELIST too', async () => {
  const readAs = await startDemo({ LOCKSTEP_HOST_WHITELIST: 'consul.test' });
  expect(await readAs('consul.test')).toBe('200 hello');
  expect(await readAs('rebound.test')).toMatch(/^421 /);
});

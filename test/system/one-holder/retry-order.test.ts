// A paused member reads a retry before the write that its caller gave up.
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';
import { pass } from '../../support/until.ts';

/** Long enough to give up and retry, and too short for the rules for late requests. */
const PAUSE_MS = 60;

let cluster: Cluster;
let consulPort: number;

beforeAll(async () => {
  consulPort = await freePort();
  cluster = await Cluster.start(1, ['--listen-consul', `127.0.0.1:${consulPort}`]);
});
afterAll(() => cluster?.stop());

const http = (route: string, body = ''): string =>
  `${route} HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
const gateway = (path: string, key: string, value = ''): string =>
  http(`POST /v3/kv/${path}`, JSON.stringify({ key: btoa(key), value: btoa(value) }));

const PROTOCOLS = {
  etcd: {
    put: (key, value) => gateway('put', key, value),
    remove: (key) => gateway('deleterange', key),
    get: (key) => gateway('range', key),
    shown: btoa,
  },
  consul: {
    put: (key, value) => http(`PUT /v1/kv/${key}`, value),
    remove: (key) => http(`DELETE /v1/kv/${key}`),
    get: (key) => http(`GET /v1/kv/${key}`),
    shown: btoa,
  },
  redis: {
    put: (key, value) => `SET ${key} ${value}\r\n`,
    remove: (key) => `DEL ${key}\r\n`,
    get: (key) => `GET ${key}\r\n`,
    shown: String,
  },
};

async function ask(socket: Socket, request: string): Promise<string> {
  socket.write(request);
  return String((await once(socket, 'data'))[0]);
}

describe.each(Object.entries(PROTOCOLS))('%s', (name, { put, remove, get, shown }) => {
  async function open(): Promise<Socket> {
    const port = name === 'consul' ? consulPort : cluster.members[0].ports[name];
    const socket = connect({ host: '127.0.0.1', port, noDelay: true });
    onTestFinished(() => void socket.destroy());
    await ask(socket, get('absent'));
    return socket;
  }

  /** Resolves to the connection of `next`, once that is answered. */
  async function giveUpInPause(abandoned: string, next: string): Promise<Socket> {
    const [first, second] = [await open(), await open()];
    const [member] = cluster.members;
    member.signal('SIGSTOP');
    onTestFinished(() => member.signal('SIGCONT'));
    // The kernel reports the sockets in the order of their first bytes.
    await pass(PAUSE_MS / 2);
    second.write(next.slice(0, 1));
    first.write(abandoned);
    await pass(PAUSE_MS / 2);
    await once(first.destroy(), 'close');
    const answered = ask(second, next.slice(1));
    member.signal('SIGCONT');
    await answered;
    return second;
  }

  it('keeps the value of the retry', async () => {
    const socket = await giveUpInPause(put('mode', 'old'), put('mode', 'newer'));
    await ask(socket, put('other', 'x'));
    expect(await ask(socket, get('mode'))).toContain(shown('newer'));
  });

  it('applies the release of a caller that has gone', async () => {
    await ask(await open(), put('lock', 'holder'));
    const socket = await giveUpInPause(remove('lock'), put('other', 'x'));
    await expect.poll(() => ask(socket, get('lock'))).not.toContain(shown('holder'));
  });
});

// @module-tag change

import { connect } from 'node:net';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { AUTH, KV, WATCH } from '../src/wire/api.ts';
import { b, createWatch, EtcdFixture } from './etcd-fixture.ts';

/** Loads that etcd takes at its defaults, and that no limit of ours may refuse. */

let server: EtcdFixture;
beforeEach(async () => {
  server = await EtcdFixture.open({ featureLevel: 2, settings: { bcryptCost: 8 } });
});
afterEach(() => server.close());

const MIB = 1024 * 1024;
const value = Buffer.alloc(100_000);
const all = { key: b('k'), rangeEnd: b('l') };
const putAll = async () => {
  for (let n = 0; n < 100; n++) await server.call(KV.put, { key: b(`k${n}`), value });
};

it('catches a watcher up in responses of at most 1 MiB', async () => {
  await putAll();
  const watch = server.stream(WATCH.watch);
  watch.send(createWatch({ ...all, startRevision: 1 }));
  await watch.next();
  const revisions: number[] = [];
  while (revisions.length < 100) {
    const response = await watch.next();
    expect(WATCH.watch.response.encode(response).finish().length).toBeLessThan(MIB);
    revisions.push(...response.events.map(({ kv }) => kv!.modRevision));
  }
  expect(revisions).toEqual(Array.from({ length: 100 }, (_, n) => n + 2));
});

it('streams a range at an old revision in parts of about 1 MiB', async () => {
  await putAll();
  const { revision } = server.replica.state;
  await server.call(KV.deleteRange, all);
  const stream = server.stream(KV.rangeStream);
  stream.send({ ...all, revision });
  stream.raw.end();
  for (let rows = 0; rows < 100;) {
    const { kvs, count } = (await stream.next()).rangeResponse!;
    expect(kvs.length * value.length).toBeLessThan(1.2 * MIB);
    rows += kvs.length;
    expect(count).toBe(rows === 100 ? 100 : 0);
  }
});

it('takes 150 logins at once, and tells the wrong ones apart', async () => {
  await server.call(AUTH.userAdd, { name: 'root', password: 'r' });
  await server.call(AUTH.userGrantRole, { user: 'root', role: 'root' });
  await server.call(AUTH.enable);
  const logIn = (password: string) => server.refusal(AUTH.authenticate, { name: 'root', password });
  const right = Array.from({ length: 150 }, () => logIn('r'));
  const wrong = [logIn('x'), logIn('x')];
  expect(new Set(await Promise.all(right))).toEqual(new Set(['no error']));
  for (const answer of await Promise.all(wrong)) expect(answer).toContain('authentication failed');
});

it('keeps a connection whose 18,000 streams are cancelled', async () => {
  const frame = (type: number, flags: number, id: number, body: string): Buffer => {
    const head = Buffer.from([0, 0, body.length, type, flags, 0, 0, 0, 0]);
    head.writeUInt32BE(id, 5);
    return Buffer.concat([head, Buffer.from(body, 'latin1')]);
  };
  const fields = {
    ':method': 'POST',
    ':scheme': 'http',
    ':path': WATCH.watch.path,
    'content-type': 'application/grpc',
  };
  const sized = (text: string): string => String.fromCharCode(text.length) + text;
  const headers = Object.entries(fields)
    .map(([name, text]) => `\0${sized(name)}${sized(text)}`)
    .join('');
  const ids = Array.from({ length: 18_000 }, (_, n) => 2 * n + 1);
  const socket = connect(server.handle.port, '127.0.0.1');
  let received = '';
  socket.on('data', (bytes) => {
    received += bytes;
  });
  socket.on('error', () => undefined);
  const send = async (frames: Buffer[], ping: string) => {
    socket.write(Buffer.concat([...frames, frame(6, 0, 0, ping)]));
    await expect.poll(() => received.includes(ping) || socket.destroyed).toBe(true);
  };
  socket.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
  await send([frame(4, 0, 0, ''), ...ids.map((id) => frame(1, 4, id, headers))], 'all open');
  await send(
    ids.map((id) => frame(3, 0, id, '\0\0\0\b')),
    'all gone',
  );
  expect(received.includes('all gone')).toBe(true);
  socket.destroy();
});

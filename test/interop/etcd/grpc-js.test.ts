// @module-tag release

import { once } from 'node:events';
import { connect } from 'node:net';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Cluster } from '../../support/cluster.ts';
import { isLong } from '../../support/rounds.ts';

/** Tests with real members once more, with `--etcd-grpc grpc-js`. */

const QUICK = ['./tools', '../etcd3-client'];
const LONG = ['./compare', '../etcd', '../etcd-auth', '../tls', './unix-socket', './clients'];

beforeAll(() => void vi.stubEnv('LOCKSTEP_ETCD_GRPC', 'grpc-js'));
afterAll(() => void vi.unstubAllEnvs());

for (const name of isLong ? [...QUICK, ...LONG] : QUICK) {
  describe(`${name} over grpc-js`, () => import(/* @vite-ignore */ `${name}.test.ts?grpc-js`));
}

it('is served by grpc-js, and survives a call that is reset before it is refused', async () => {
  const cluster = await Cluster.start(1);
  onTestFinished(() => cluster.stop());
  const { etcd } = cluster.members[0]!.ports;
  const frame = (type: number, flags: number, id: number, body: string): string =>
    String.fromCharCode(0, 0, body.length, type, flags, 0, 0, 0, id) + body;
  const field = (name: string, value: string): string =>
    `\0${String.fromCharCode(name.length)}${name}${String.fromCharCode(value.length)}${value}`;
  const headers = (id: number, type: string): string => {
    const target = field(':method', 'POST') + field(':scheme', 'http') + field(':path', '/none');
    return frame(1, 4, id, target + field(':authority', 'x') + field('content-type', type));
  };
  const reset = (id: number): string => frame(3, 0, id, '\0\0\0\b');
  const socket = connect(etcd, '127.0.0.1');
  onTestFinished(() => void socket.destroy());
  socket.write(
    `PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n${frame(4, 0, 0, '')}` +
      `${headers(1, 'application/grpc')}${reset(1)}${headers(3, 'text/plain')}${reset(3)}`,
  );
  const [settings] = (await once(socket, 'data')) as [Buffer];
  // One setting; the built-in server sends two.
  expect(settings.readUIntBE(0, 3)).toBe(6);
  expect((await fetch(`http://127.0.0.1:${etcd}/health`)).status).toBe(200);
});

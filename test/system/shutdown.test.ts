import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { expect, it } from 'vitest';
import { TestAuthority } from '../support/certificates.ts';
import { BIN, Member } from '../support/cluster.ts';
import { freePorts } from '../support/ports.ts';
import { until } from '../support/until.ts';
import { connectFrame } from '../support/zookeeper.ts';

const get = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`;
const REDIS = [
  'PING\r\n',
  'QUIT\r\n',
  'BLPOP none 0\r\n',
  `SETRANGE big 400000 x\r\n${'GET big\r\n'.repeat(20)}`,
];

/** What clients send to each port before they stop reading. */
const REQUESTS: Record<string, readonly (string | Buffer)[]> = {
  peer: [get('/')],
  etcd: [get('/version'), 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0'],
  zookeeper: [connectFrame(), 'srvr'],
  redis: REDIS,
  'redis-sentinel': REDIS.slice(0, 2),
  'redis-cluster': REDIS.slice(0, 2),
  'redis-redlock': REDIS.slice(0, 2),
  consul: [get('/v1/status/leader'), get('/v1/kv/none?index=999999')],
  admin: [get('/metrics')],
  metrics: [get('/metrics')],
};

it.concurrent.for(['plain', 'TLS'])(
  'stops cleanly with idle, half-open and unread connections on every %s port',
  async (mode, { onTestFinished }) => {
    const authority = new TestAuthority();
    const { cert, key } = await authority.issueLocal('n1');
    const names = Object.keys(REQUESTS);
    const ports = await freePorts(names.length);
    const flags = names.flatMap((name, i) => [
      `--listen-${name}`,
      ...(mode === 'TLS' && /^(redis|zookeeper)$/.test(name)
        ? ['none', `--listen-${name}-tls`]
        : []),
      `127.0.0.1:${ports[i]}`,
    ]);
    flags.push('--name', 'n1', '--data-dir', `${authority.directory}/data`);
    if (mode === 'TLS') {
      flags.push('--tls-only', '--cert-file', cert, '--key-file', key);
      flags.push(
        '--peer-cert-file',
        cert,
        '--peer-key-file',
        key,
        '--peer-trusted-ca-file',
        authority.ca,
      );
    }
    const member = new Member('n1', { peer: 0, etcd: 0, zookeeper: 0, redis: 0, admin: 0 }, flags);
    member.main = BIN;
    const sockets: Socket[] = [];
    onTestFinished(async () => {
      for (const socket of sockets) socket.destroy();
      await member.stop();
      authority.remove();
    });
    member.start();
    await until(
      () => member.output.includes('is ready') || !member.running,
      60_000,
      () => member.output,
    );

    const files = {
      ca: readFileSync(authority.ca),
      cert: readFileSync(cert),
      key: readFileSync(key),
    };
    const open = async (port: number, isSecure = mode === 'TLS'): Promise<Socket> => {
      const options = { port, host: '127.0.0.1', allowHalfOpen: true };
      const socket = isSecure ? connectTls({ ...options, ...files }) : connect(options);
      sockets.push(socket.on('error', () => {}));
      await once(socket, isSecure ? 'secureConnect' : 'connect');
      return socket;
    };
    for (const [i, requests] of Object.values(REQUESTS).entries()) {
      const port = ports[i]!;
      await open(port, false);
      await open(port);
      for (const request of requests) {
        (await open(port)).write(request);
        (await open(port)).write(request.slice(0, -1));
        (await open(port)).end(request);
      }
      // A reply on the last connection shows that the member has accepted the others.
      const last = await open(port);
      last.write(requests[0]!);
      await once(last, 'readable');
    }
    await member.stop('SIGTERM');
    expect(member.exitCode, member.output).toBe(0);
  },
);

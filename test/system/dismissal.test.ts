// @module-tag search

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect as connectHttp2 } from 'node:http2';
import { connect, createSecureContext, type TLSSocket } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { isLong } from '../support/rounds.ts';
import { startSecureCluster } from '../support/secure-cluster.ts';
import { handshake } from '../support/zookeeper.ts';

const PING = Buffer.from('00000008fffffffe0000000b', 'hex');

it.runIf(isLong)(
  'a stopping member dismisses clients of each protocol while it serves the rest',
  async () => {
    const { cluster, files, ports, stop } = await startSecureCluster();
    onTestFinished(stop);
    const [ca, cert, key] = [files.ca, files.cert, files.key].map((file) => readFileSync(file));
    const secureContext = createSecureContext({ ca, cert, key });
    async function ask(socket: TLSSocket, request: string | Buffer): Promise<string> {
      socket.write(request);
      return String(await Promise.race([once(socket, 'data'), once(socket, 'close')]));
    }
    async function open([port]: number[], request: string | Buffer): Promise<TLSSocket> {
      const socket = connect({ host: '127.0.0.1', port, secureContext }).on('error', () => {});
      socket.setMaxListeners(0);
      await ask(socket, request);
      return socket;
    }
    const redis = () => open(ports.redis, 'PING\r\n');
    const get = (query: string): string =>
      `GET /v1/kv/a${query} HTTP/1.1\r\nHost: localhost\r\n\r\n`;

    for (let i = 0; i < 100; i++) await redis();
    const etcd = connectHttp2(`https://127.0.0.1:${ports.etcd[0]}`, { secureContext });
    const watch = etcd.request({
      ':method': 'POST',
      ':path': '/etcdserverpb.Watch/Watch',
      'content-type': 'application/grpc',
    });
    await once(
      watch.resume().on('trailers', () => watch.end()),
      'response',
    );
    const consul = await open(ports.consul, get(''));
    const query = ask(consul, get('?index=999999'));
    const zookeeper = await open(ports.zookeeper, handshake(40_000, undefined));
    const early = [etcd, consul, await redis(), zookeeper];
    for (let i = 0; i < 20; i++) {
      await Promise.all([ask(zookeeper, PING), ...Array.from({ length: 50 }, redis)]);
    }
    expect(early.map(({ destroyed }) => destroyed)).not.toContain(true);

    const stopped = cluster.members[0]!.stop('SIGTERM');
    await Promise.all(early.map((connection) => once(connection, 'close')));
    expect(await query).toMatch(/^HTTP\/1.1 404/);
    expect(await ask(await redis(), 'SET a b\r\n')).toBe('+OK\r\n');
    await stopped;
    expect(cluster.members[0]!.exitCode).toBe(0);
  },
);

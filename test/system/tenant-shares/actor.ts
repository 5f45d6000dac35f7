// A tenant's raw connections, which are closed when the test ends.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type ClientHttp2Stream, connect as connectHttp2 } from 'node:http2';
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { onTestFinished } from 'vitest';
import type { TestAuthority } from '../../support/certificates.ts';
import { RawClient } from '../../support/redis.ts';
import { LOG_IN, type Protocol, type TenantClient } from '../../support/tenant-clients.ts';
import { until } from '../../support/until.ts';
import { body, Op, requestFrame, ZooKeeper } from '../../support/zookeeper.ts';

export const KIB = 1024;
export const MIB = 1024 * KIB;
const AUTH_XID = -4;

export type Ports = Readonly<Record<Protocol | 'admin', number> & { tls: readonly number[] }>;

export class Actor {
  readonly name: string;
  readonly secret: string;
  readonly ports: Ports;
  readonly #authority: TestAuthority;
  readonly #connections: { readonly closed: boolean }[] = [];

  constructor(name: string, secret: string, ports: Ports, authority: TestAuthority) {
    this.name = name;
    this.secret = secret;
    this.ports = ports;
    this.#authority = authority;
  }

  #keep(socket: Socket): Socket {
    this.#connections.push(socket);
    onTestFinished(() => void socket.destroy());
    return socket.on('error', () => undefined);
  }

  /** Waits until the member has closed this many of its connections. */
  loses(count = 1): Promise<void> {
    const closed = (): number => this.#connections.filter((one) => one.closed).length;
    return until(
      () => closed() >= count,
      30_000,
      () => `only ${closed()} connections closed`,
    );
  }

  async socket(port: Protocol | 'admin'): Promise<Socket> {
    const socket = this.#keep(connect(this.ports[port], '127.0.0.1'));
    await once(socket, 'connect');
    return socket.resume();
  }

  /** Opens `count` connections to each TLS port, and sends nothing. */
  async presentCertificate(count: number): Promise<void> {
    const files = await this.#authority.issue(this.name);
    const [ca, cert, key] = [this.#authority.ca, files.cert, files.key].map((one) =>
      readFileSync(one),
    );
    for (const port of this.ports.tls.flatMap((one): number[] => Array(count).fill(one))) {
      const socket = this.#keep(connectTls({ port, host: '127.0.0.1', ca, cert, key }));
      await once(socket.resume(), 'secureConnect');
    }
  }

  async client(protocol: Protocol): Promise<TenantClient> {
    const client = await LOG_IN[protocol](this.ports[protocol], this.name, this.secret);
    onTestFinished(() => client.close());
    return client;
  }

  async redis(): Promise<RawClient> {
    const client = await RawClient.open(this.ports.redis);
    this.#keep(client.socket);
    const reply = await client.call('AUTH', this.secret);
    if (reply !== '+OK\r\n') throw new Error(reply);
    return client;
  }

  async zookeeper(): Promise<ZooKeeper> {
    const client = await ZooKeeper.attach(this.ports.zookeeper, 40_000);
    this.#connections.push(client);
    onTestFinished(() => client.close());
    const answer = client.reply(AUTH_XID);
    client.write(
      requestFrame(AUTH_XID, Op.auth, body.auth('digest', `${this.name}:${this.secret}`)),
    );
    await answer;
    return client;
  }

  /** One gRPC connection. The returned function starts a call. */
  grpc(): (method: string) => ClientHttp2Stream {
    const socket = this.#keep(connect(this.ports.etcd, '127.0.0.1'));
    const options = { createConnection: () => socket, maxSessionMemory: 100 };
    const session = connectHttp2('http://127.0.0.1', options).on('error', () => undefined);
    const headers = { ':method': 'POST', 'content-type': 'application/grpc', token: this.secret };
    return (method) =>
      session
        .request({ ...headers, ':path': `/etcdserverpb.${method}` })
        .on('error', () => undefined);
  }

  /** An HTTP request with 14 KiB of headers. */
  request(line: string, sent = ''): string {
    const headers = [
      'Host: 127.0.0.1',
      `Authorization: Bearer ${this.secret}`,
      `Content-Length: ${sent.length}`,
      `Cookie: ${'x'.repeat(14 * KIB)}`,
    ];
    return `${line} HTTP/1.1\r\n${headers.join('\r\n')}\r\n\r\n${sent}`;
  }

  async ask(
    port: Protocol | 'admin',
    method: string,
    path: string,
    sent?: object,
  ): Promise<string> {
    const response = await fetch(`http://127.0.0.1:${this.ports[port]}${path}`, {
      method,
      headers: { authorization: `Bearer ${this.secret}` },
      ...(sent && { body: JSON.stringify(sent) }),
    });
    return response.text();
  }
}

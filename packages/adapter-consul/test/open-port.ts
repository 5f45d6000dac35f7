import { randomFillSync, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { Agent, type IncomingHttpHeaders, request } from 'node:http';
import { connect, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import type { Clock } from '@lockstep/model';
import { createLocalReplica, LocalCheckpoint, type LocalReplica } from '@lockstep/replica';
import { createStateMachine, encodeRaiseFeatureLevel } from '@lockstep/state-machine';
import { onTestFinished } from 'vitest';
import { ManualClock } from '../../../test/support/manual-clock.ts';
import { type ConsulOptions, consulExtension, type OpenConsul, openConsul } from '../src/index.ts';

export const scheduler = { post: (callback: () => void) => void setImmediate(callback) };
export const random = {
  u32: () => randomInt(2 ** 32),
  fill: (bytes: Uint8Array) => void randomFillSync(bytes),
};

export interface Answer {
  readonly status: number;
  readonly text: string;
  readonly headers: IncomingHttpHeaders;
  readonly index: number;
  readonly token: number;
}

export function apply(replica: LocalReplica, command: Uint8Array): Promise<unknown> {
  return new Promise((applied, failed) => void replica.submit(command, { applied, failed }));
}

export async function openReplica(clock: Clock, featureLevel = 3): Promise<LocalReplica> {
  const checkpoint = new LocalCheckpoint();
  const members = [{ id: 1, name: 'n1', etcdId: 1n, peerAddress: '127.0.0.1:2380' }];
  const bootstrap = { clusterId: 1n, members, options: {} };
  const stateMachine = createStateMachine({
    extensions: [consulExtension],
    image: checkpoint,
    bootstrap,
  });
  const replica = createLocalReplica({ stateMachine, clock, scheduler, checkpoint });
  onTestFinished(() => replica.close());
  await apply(replica, encodeRaiseFeatureLevel(featureLevel));
  return replica;
}

/** The Consul port of one member on loopback, until the test ends. */
export async function openPort(options: Partial<ConsulOptions> = {}, featureLevel = 3) {
  const clock = new ManualClock();
  const replica = await openReplica(clock, featureLevel);
  const all = { replica, clock, scheduler, random, datacenter: 'dc1', address: '127.0.0.1:0' };
  const server = await new Promise<OpenConsul>((resolve, reject) =>
    openConsul({ ...all, ...options }, (error, open) => (open ? resolve(open) : reject(error))),
  );
  const agent = new Agent({ keepAlive: true });
  onTestFinished(async () => {
    await new Promise<void>((closed) => server.close(closed));
    agent.destroy();
  });

  /** `line` is like `GET kv/a?raw`. A body that is no text or bytes is sent as JSON. */
  async function ask(line: string, body: unknown = '', headers = {}): Promise<Answer> {
    const [method, path] = line.split(' ');
    const place = { host: '127.0.0.1', port: server.port, agent };
    const sent = request({ ...place, method, path: `/v1/${path}`, headers });
    sent.end(typeof body === 'string' || body instanceof Uint8Array ? body : JSON.stringify(body));
    const [response] = await once(sent, 'response');
    return {
      status: response.statusCode,
      text: (await buffer(response)).toString(),
      headers: response.headers,
      index: Number(response.headers['x-consul-index']),
      token: Number(response.headers['x-lockstep-token']),
    };
  }
  const text = async (line: string, body?: unknown) => (await ask(line, body)).text;
  const json = async (line: string, body?: unknown) => JSON.parse(await text(line, body));

  return {
    replica,
    clock,
    server,
    ask,
    text,
    json,
    entry: async (key: string) => (await json(`GET kv/${key}`))[0],
    session: async (body: object = {}): Promise<string> =>
      (await json('PUT session/create', body)).ID,
    txn: (...operations: object[]) =>
      ask(
        'PUT txn',
        operations.map((KV) => ({ KV })),
      ),
    queries: () => server.counts!().watches,
    /** Time passes, and what is due expires. */
    pass(ms: number): void {
      clock.advance(ms);
      replica.tick();
    },
    /** A connection that has sent these bytes. */
    raw(bytes: string | Uint8Array): Socket {
      const socket = connect(server.port, '127.0.0.1').on('error', () => {});
      socket.write(bytes);
      onTestFinished(() => void socket.destroy());
      return socket;
    },
  };
}

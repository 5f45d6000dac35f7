// The least that it takes to read and write on each protocol, over a connection of a machine.
import { request } from 'node:http';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { encode } from '../../support/redis.ts';
import {
  type Body,
  body,
  connectFrame,
  FrameSplitter,
  Op,
  readFrame,
  requestFrame,
} from '../../support/zookeeper.ts';

export type Dial = () => Promise<Socket>;
export type Action = 'read' | 'write' | 'fill' | 'save';
/** Resolves to `served`, or else to the refusal. `secret` is the protocol's own login. */
export type Client = Partial<Record<Action, (dial: Dial, secret?: string) => Promise<string>>>;

export const SERVED = 'served';
const CLOSED = 'closed';
export const KEY = 'kept';
/** New keys are under this tenant's prefix. */
export const TENANT = 'app';

let keys = 0;
const newKey = (separator = '/'): string => `${TENANT}${separator}${++keys}`;

/** Feeds what arrives to `take`, until that has an answer. */
async function exchange(dial: Dial, sent: Buffer, take: (chunk: Buffer) => string | undefined) {
  const socket = await dial().catch(() => undefined);
  if (socket === undefined) return CLOSED;
  socket.write(sent);
  return new Promise<string>((resolve) => {
    socket.on('close', () => resolve(CLOSED));
    socket.on('data', (chunk) => {
      const answer = take(chunk);
      if (answer !== undefined) resolve(answer);
    });
  }).finally(() => socket.destroy());
}

/** The status is 0 if the connection closed. Of a stream, the text is only the beginning. */
export async function http(dial: Dial, route: string, sent?: object | string, headers = {}) {
  const [method, path] = route.split(' ');
  const socket = await dial().catch(() => undefined);
  return new Promise<{ status: number; text: string }>((resolve) => {
    const closed = (): void => resolve({ status: 0, text: CLOSED });
    if (socket === undefined) return closed();
    const all = { host: 'localhost', 'content-type': 'application/json', ...headers };
    // Node.js 26 refuses a socket with unread input, even if that is its TLS handshake.
    const stream = Duplex.from({ readable: socket, writable: socket }).on('error', closed);
    request({ method, path, headers: all, createConnection: () => stream }, (response) => {
      const answer = (text = ''): void =>
        resolve({ status: response.statusCode!, text: `${text}` });
      if (path === '/api/watch') answer();
      response.on('error', closed).once('data', answer).once('end', answer);
    })
      .on('upgrade', () => resolve({ status: 101, text: '' }))
      .on('error', closed)
      .end(typeof sent === 'object' ? JSON.stringify(sent) : sent);
  }).finally(() => socket?.destroy());
}

const verdict = ({ status, text }: { status: number; text: string }): string =>
  status === 200 && !/^{"error"/.test(text) ? SERVED : `${status} ${text}`;

const etcdCall = (path: string, sent: () => object) => async (dial: Dial, secret?: string) => {
  const login = { name: 'root', password: secret };
  const answer = secret && (await http(dial, 'POST /v3/auth/authenticate', login));
  const token = answer && answer.status === 200 && JSON.parse(answer.text).token;
  return verdict(
    await http(dial, `POST /v3/${path}`, sent(), token ? { authorization: token } : {}),
  );
};

export const etcd: Client = {
  read: etcdCall('kv/range', () => ({ key: btoa(KEY) })),
  write: etcdCall('kv/put', () => ({ key: btoa(KEY) })),
  fill: etcdCall('kv/put', () => ({ key: btoa(newKey()) })),
  save: etcdCall('maintenance/snapshot', () => ({})),
};

const consulCall = (route: () => string) => async (dial: Dial, secret?: string) =>
  verdict(await http(dial, route(), undefined, secret ? { 'x-consul-token': secret } : {}));

export const consul: Client = {
  read: consulCall(() => `GET /v1/kv/${KEY}`),
  write: consulCall(() => `PUT /v1/kv/${KEY}`),
  fill: consulCall(() => `PUT /v1/kv/${newKey()}`),
};

export const redisCall = (words: () => string[]) => (dial: Dial, secret?: string) => {
  const commands = [...(secret ? [['AUTH', ...secret.split(' ')]] : []), words()];
  let text = '';
  return exchange(dial, Buffer.concat(commands.map(encode)), (chunk) => {
    text += chunk;
    const lines = text.split('\r\n').slice(0, -1);
    const error = lines.find((line) => line.startsWith('-'));
    return error ?? (lines.length >= commands.length ? SERVED : undefined);
  });
};

export const redis: Client = {
  read: redisCall(() => ['GET', KEY]),
  write: redisCall(() => ['SET', KEY, 'other']),
  fill: redisCall(() => ['SET', newKey(':'), 'other']),
};

const AUTH_XID = -4;

export const zookeeperCall = (op: number, sent: () => Body) => (dial: Dial, secret?: string) => {
  const login = secret
    ? [requestFrame(AUTH_XID, Op.auth, body.auth('digest', `ops:${secret}`))]
    : [];
  const frames = [connectFrame(), ...login, requestFrame(1, op, sent())];
  const input = new FrameSplitter();
  const answers: Buffer[] = [];
  return exchange(dial, Buffer.concat(frames), (chunk) => {
    input.push(chunk);
    if (answers.push(...input.take()) < frames.length) return undefined;
    const { error } = readFrame(answers.at(-1)!);
    return error === 0 ? SERVED : `error ${error}`;
  });
};

export const zookeeper: Client = {
  read: zookeeperCall(Op.getData, () => body.read(`/${KEY}`)),
  write: zookeeperCall(Op.setData, () => body.setData(`/${KEY}`, 'other')),
  fill: zookeeperCall(Op.create, () => body.create(`/${newKey()}`)),
};

const UPGRADE = {
  connection: 'upgrade',
  upgrade: 'websocket',
  'sec-websocket-version': '13',
  'sec-websocket-key': Buffer.alloc(16).toString('base64'),
};

/** A peer connection carries everything. */
export const peer: Client = {
  async save(dial) {
    const { status, text } = await http(dial, 'GET /peer', undefined, UPGRADE);
    return status === 101 ? SERVED : `${status} ${text}`;
  },
};

import { connect, type Socket } from 'node:net';
import { corkForIteration, type LoadClient } from './load.ts';

export function respCommand(words: readonly (string | Buffer)[]): Buffer {
  const parts: Buffer[] = [Buffer.from(`*${words.length}\r\n`)];
  for (const word of words) {
    const bytes = typeof word === 'string' ? Buffer.from(word) : word;
    parts.push(Buffer.from(`$${bytes.length}\r\n`), bytes, Buffer.from('\r\n'));
  }
  return Buffer.concat(parts);
}

/** A minimal connection for generating load. Of an array it reports only the first line. */
export class RespConnection {
  readonly #socket: Socket;
  #rest: Buffer = Buffer.alloc(0);
  #waiting: ((reply: string) => void)[] = [];
  /** The first line of the array that is being received, and how many elements are to come. */
  #array = '';
  #elementsLeft = 0;
  /** Receives what no command waits for, such as a channel's messages. */
  onPush: () => void = () => undefined;

  constructor(port: number) {
    this.#socket = connect(port, '127.0.0.1').setNoDelay(true);
    this.#socket.on('data', (chunk) => this.#receive(chunk));
    this.#socket.on('close', () => this.#fail());
    this.#socket.on('error', () => undefined);
  }

  /** Sends one encoded command. `answer` receives the reply's line, or the content of a bulk. */
  send(bytes: Buffer, answer: (reply: string) => void): void {
    this.#waiting.push(answer);
    this.#socket.write(bytes);
  }

  /** Rejects on an error reply. The commands of one iteration leave in one write. */
  ask(command: Buffer): Promise<string> {
    return new Promise((resolve, reject) => {
      if (this.#socket.destroyed) throw new Error('-closed');
      corkForIteration(this.#socket);
      this.send(command, (reply) => (reply[0] === '-' ? reject(new Error(reply)) : resolve(reply)));
    });
  }

  /** Closes without TIME_WAIT, which would use up the ports. */
  reset(): void {
    this.#socket.resetAndDestroy();
  }

  /** Sends the bytes of `count` commands; fails with the first reply that is not `wanted`. */
  sendMany(bytes: Buffer, count: number, wanted: RegExp, done: (error?: Error) => void): void {
    let failure: Error | undefined;
    let left = count;
    const answer = (reply: string): void => {
      if (!wanted.test(reply)) failure ??= new Error(reply);
      if (--left === 0) done(failure);
    };
    for (let i = 0; i < count; i++) this.#waiting.push(answer);
    this.#socket.write(bytes);
  }

  close(): void {
    this.#waiting = [];
    this.#socket.destroy();
  }

  #fail(): void {
    for (const answer of this.#waiting.splice(0)) answer('-closed');
  }

  #receive(chunk: Buffer): void {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    let at = 0;
    for (;;) {
      const lineEnd = bytes.indexOf(10, at);
      if (lineEnd < 0) break;
      let end = lineEnd + 1;
      let reply = bytes.toString('latin1', at, lineEnd - 1);
      if (bytes[at] === 0x24 && bytes[at + 1] !== 0x2d) {
        const length = Number(bytes.toString('latin1', at + 1, lineEnd - 1));
        if (bytes.length < end + length + 2) break;
        reply = bytes.toString('latin1', end, end + length);
        end += length + 2;
      }
      const isArray = bytes[at] === 0x2a;
      at = end;
      if (this.#elementsLeft > 0) this.#elementsLeft--;
      else this.#array = isArray ? reply : '';
      if (isArray) this.#elementsLeft += Math.max(0, Number(reply.slice(1)));
      if (this.#elementsLeft === 0) (this.#waiting.shift() ?? this.onPush)(this.#array || reply);
    }
    this.#rest = bytes.subarray(at);
  }
}

export const RELEASE =
  'if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end';

let names = 0;

const OK = /^\+OK$/;
const TOKEN = /^:[1-9]/;
const RELEASED = /^:1$/;
const VALUE = /^[^-$]|^$/;

export interface LockLoad {
  /** The number of locks that are taken, and then released, in one pipeline. */
  readonly pipelined?: number;
  /** Asks for the fencing token. */
  readonly fenced?: boolean;
}

/** Alternately takes and releases its own locks. Each command is one operation. */
export function redisLockClient(
  port: number,
  id: number,
  sha: string,
  { pipelined = 1, fenced = false }: LockLoad,
): LoadClient {
  const connection = new RespConnection(port);
  // Use new names: an earlier client with the same id may still hold its locks.
  const keys = Array.from({ length: pipelined }, () => `bench:lock:${++names}`);
  const owner = `owner-${id}-${'x'.repeat(20)}`;
  const forAll = (words: (key: string) => string[]): Buffer =>
    Buffer.concat(keys.map((key) => respCommand(words(key))));
  const options = ['NX', 'PX', '30000', ...(fenced ? ['FENCE'] : [])];
  const acquire = forAll((key) => ['SET', key, owner, ...options]);
  const release = forAll((key) => ['EVALSHA', sha, '1', key, owner]);
  let held = false;
  return {
    pipelined,
    next(done) {
      if (held) connection.sendMany(release, pipelined, RELEASED, done);
      else connection.sendMany(acquire, pipelined, fenced ? TOKEN : OK, done);
      held = !held;
    },
    close: () => connection.close(),
  };
}

/** Reads or writes its own key, with `pipelined` commands at a time. */
export function redisClient(
  port: number,
  id: number,
  command: 'get' | 'set',
  value: Buffer,
  pipelined: number,
): LoadClient {
  const connection = new RespConnection(port);
  const key = `bench:key:${id}`;
  const set = respCommand(['SET', key, value]);
  const [one, wanted] = command === 'set' ? [set, OK] : [respCommand(['GET', key]), VALUE];
  const row = Buffer.concat(Array.from({ length: pipelined }, () => one));
  // A reading client writes its key once first.
  let isWritten = command === 'set';
  return {
    pipelined,
    next(done) {
      if (isWritten) connection.sendMany(row, pipelined, wanted, done);
      else connection.sendMany(set, 1, OK, done);
      isWritten = true;
    },
    close: () => connection.close(),
  };
}

/** Returns the script's SHA-1. */
export function loadReleaseScript(port: number): Promise<string> {
  return new Promise((resolve) => {
    const connection = new RespConnection(port);
    connection.send(respCommand(['SCRIPT', 'LOAD', RELEASE]), (sha) => {
      connection.close();
      resolve(sha);
    });
  });
}

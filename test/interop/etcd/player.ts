import { Client, credentials, Metadata, type ServiceError } from '@grpc/grpc-js';
import { encodeMessage } from '@lockstep/adapter-etcd';
import { WebSocket } from 'ws';
import { pass, until } from '../../support/until.ts';
import { mask } from './mask.ts';
import { type NamedRpc, RPCS, readMessage, showMessage } from './messages.ts';
import type { HttpStep, Line, Step } from './steps.ts';

/** How long a line waits for an answer before it says that there is none. */
const PATIENCE_MS = 30_000;

const refusal = ({ code, details }: ServiceError): string => `${code} ${details}`;

interface Raw {
  write?(message: unknown): void;
  end?(): void;
  cancel(): void;
}

/** A stream, or a call that nobody waits for, with the answers that nobody took yet. */
class Exchange {
  /** Undefined for HTTP. */
  readonly rpc: NamedRpc | undefined;
  readonly raw: Raw;
  readonly #answers: string[] = [];
  #arrived: () => void = () => undefined;

  constructor(rpc: NamedRpc | undefined, open: (told: (answer: string) => void) => Raw) {
    this.rpc = rpc;
    this.raw = open((answer) => {
      this.#answers.push(answer);
      this.#arrived();
    });
  }

  async take(count: number): Promise<string> {
    const late = pass(PATIENCE_MS).then(() => true);
    while (this.#answers.length < count) {
      const arrived = new Promise<false>((resolve) => {
        this.#arrived = () => resolve(false);
      });
      if (await Promise.race([arrived, late])) this.#answers.push('nothing');
    }
    return this.#answers.splice(0, count).join('\n');
  }
}

/** JSON without the blanks that newer gateways strew in; other text as it is. */
function compact(text: string): string {
  const each = (line: string): string => JSON.stringify(JSON.parse(line));
  return text.startsWith('{') ? text.trim().split('\n').map(each).join(' ') : text.trim();
}

async function lines(response: Response, told: (line: string) => void): Promise<void> {
  let text = '';
  for await (const bytes of response.body!) {
    const parts = (text + Buffer.from(bytes).toString()).split('\n');
    text = parts.pop()!;
    for (const line of parts) told(compact(line));
  }
}

/** Plays a script against one server; each line gives what the client saw, ids and times masked. */
export class Player {
  readonly #endpoint: string;
  readonly #client: Client;
  readonly #exchanges = new Map<string, Exchange>();
  readonly #tokens = new Map<string, string>();
  /** The newest revision that an answer named. */
  #now = 1;

  constructor(endpoint: string) {
    this.#endpoint = endpoint;
    this.#client = new Client(endpoint, credentials.createInsecure(), {
      'grpc.enable_retries': 0,
      'grpc.max_send_message_length': -1,
      'grpc.max_receive_message_length': -1,
    });
  }

  close(): void {
    for (const { raw } of this.#exchanges.values()) raw.cancel();
    this.#client.close();
  }

  async play({ step, as }: Line): Promise<string> {
    const answer = await this.#play(step, as);
    for (const [, revision] of answer.matchAll(/"header":{[^}]*"revision":"(\d+)"/g)) {
      this.#now = Math.max(this.#now, Number(revision));
    }
    return mask(answer);
  }

  async #play(step: Step, as: string | undefined): Promise<string> {
    switch (step.kind) {
      case 'call':
        return await this.#open(step.rpc, step.request, as).take(1);
      case 'open':
        this.#exchanges.set(step.name, this.#open(step.rpc, step.request, as));
        return '';
      case 'send': {
        const { raw, rpc } = this.#exchange(step.name);
        const { request } = step;
        raw.write!(rpc ? readMessage(rpc.requestType, request, this.#now) : request);
        return '';
      }
      case 'take':
        return await this.#exchange(step.name).take(step.count);
      case 'half-close':
        this.#exchange(step.name).raw.end!();
        return '';
      case 'cancel':
        this.#exchange(step.name).raw.cancel();
        return '';
      case 'http':
        return await this.#http(step, as);
      case 'socket':
        return await this.#openSocket(step.name, step.path, as);
      case 'login':
        return await this.#login(step.name, step.password);
      case 'token':
        this.#tokens.set(step.name, step.token);
        return '';
      case 'until':
        await until(async () => (await this.#count(step.prefix)) === step.count, PATIENCE_MS);
        return '';
      default:
        await pass(step.ms);
        return '';
    }
  }

  #exchange(name: string): Exchange {
    const exchange = this.#exchanges.get(name);
    if (exchange === undefined) throw new Error(`nothing is called ${name}`);
    return exchange;
  }

  #metadata(as: string | undefined): Metadata {
    const metadata = new Metadata();
    if (as !== undefined) metadata.set('token', this.#tokens.get(as) ?? '');
    return metadata;
  }

  #open(name: string, text: unknown, as: string | undefined): Exchange {
    const rpc = RPCS.get(name);
    if (rpc === undefined) throw new Error(`no such call: ${name}`);
    const { path, kind, request, response } = rpc.rpc;
    const encode = (message: unknown): Buffer => encodeMessage(request, message);
    const decode = (bytes: Buffer): string => {
      return showMessage(rpc.responseType, response.decode(bytes) as object);
    };
    const metadata = this.#metadata(as);
    return new Exchange(rpc, (told) => {
      if (kind === 'unary') {
        const message = readMessage(rpc.requestType, text, this.#now);
        return this.#client.makeUnaryRequest(path, encode, decode, message, metadata, (error, a) =>
          told(error === null ? a! : refusal(error)),
        );
      }
      const stream =
        kind === 'bidi'
          ? this.#client.makeBidiStreamRequest(path, encode, decode, metadata)
          : this.#client.makeServerStreamRequest(
              path,
              encode,
              decode,
              readMessage(rpc.requestType, text, this.#now),
              metadata,
            );
      stream.on('data', told);
      stream.on('error', () => undefined);
      stream.on('status', ({ code, details }) =>
        told(`ended ${code === 0 ? 0 : `${code} ${details}`}`),
      );
      return stream;
    });
  }

  async #http(step: HttpStep, as: string | undefined): Promise<string> {
    const { method, path, body, name } = step;
    const abort = new AbortController();
    const response = await fetch(`http://${this.#endpoint}${path}`, {
      method,
      ...(body !== '' && { body }),
      ...(as !== undefined && { headers: { authorization: this.#tokens.get(as) ?? '' } }),
      signal: abort.signal,
    });
    if (name === undefined) return `${response.status} ${compact(await response.text())}`;
    this.#exchanges.set(
      name,
      new Exchange(undefined, (told) => {
        void lines(response, told).catch(() => undefined);
        return { cancel: () => abort.abort() };
      }),
    );
    return String(response.status);
  }

  async #openSocket(name: string, path: string, as: string | undefined): Promise<string> {
    const protocols = as === undefined ? [] : ['Bearer', this.#tokens.get(as) ?? ''];
    const socket = new WebSocket(`ws://${this.#endpoint}${path}`, protocols);
    const opened = new Promise<string>((resolve) => {
      socket.once('open', () => resolve('opened'));
      socket.once('error', ({ message }) => resolve(message));
    });
    this.#exchanges.set(
      name,
      new Exchange(undefined, (told) => {
        socket.on('message', (bytes) => told(compact(String(bytes))));
        socket.on('close', () => told('closed'));
        const write = (message: unknown): void => socket.send(JSON.stringify(message));
        return { write, cancel: () => socket.terminate() };
      }),
    );
    return await opened;
  }

  async #login(name: string, password: string): Promise<string> {
    const answer = await this.#open('Auth.Authenticate', { name, password }, undefined).take(1);
    const token = answer.startsWith('{') ? (JSON.parse(answer) as { token?: string }).token : '';
    this.#tokens.set(name, token ?? '');
    return answer;
  }

  async #count(prefix: string): Promise<number> {
    const end = prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
    const range = { key: prefix, range_end: end, count_only: 'true' };
    const answer = await this.#open('KV.Range', range, undefined).take(1);
    return Number((JSON.parse(answer) as { count?: string }).count ?? 0);
  }
}

import { Agent, type IncomingMessage, request } from 'node:http';
import { Agent as SecureAgent } from 'node:https';
import type { ConnectionOptions } from 'node:tls';
import { type Address, formatAddress } from '../settings/option-value.ts';
import type { HttpAnswer } from './http-client.ts';

export interface ConsulAddress extends Address {
  readonly secure: boolean;
}

export interface ConsulRequest {
  /** With a body the method is PUT, otherwise GET. */
  readonly body?: string | Buffer;
  /** How long the connection may stay silent. */
  readonly idleMs?: number;
}

const IDLE_MS = 30_000;
const ANSWER_LENGTH_MAX = 4 * 1024 * 1024;

/** Requests to Consul's HTTP API, at a Consul agent or at a member. It follows no redirect. */
export class ConsulClient {
  readonly name: string;
  readonly hasToken: boolean;
  readonly isSecure: boolean;
  readonly #address: Address;
  readonly #headers: Record<string, string>;
  readonly #agent: Agent;

  /** `tls` is undefined for plain HTTP. */
  constructor(address: Address, token: string | undefined, tls: ConnectionOptions | undefined) {
    this.name = formatAddress(address);
    this.hasToken = token !== undefined;
    this.isSecure = tls !== undefined;
    this.#address = address;
    this.#headers = token === undefined ? {} : { 'x-consul-token': token };
    this.#agent = tls
      ? new SecureAgent({ ...tls, keepAlive: true })
      : new Agent({ keepAlive: true });
  }

  /** `path` follows `/v1/`. The caller reads or destroys the response. */
  open(path: string, { body, idleMs = IDLE_MS }: ConsulRequest = {}): Promise<IncomingMessage> {
    const { host, port } = this.#address;
    return new Promise((resolve, reject) => {
      const sent = request({
        protocol: this.isSecure ? 'https:' : 'http:',
        host,
        port,
        method: body === undefined ? 'GET' : 'PUT',
        path: `/v1/${path}`,
        headers: this.#headers,
        agent: this.#agent,
        timeout: idleMs,
      });
      sent.on('timeout', () => sent.destroy(new Error(`no answer in ${idleMs / 1000} s`)));
      sent.on('error', reject).on('response', resolve).end(body);
    });
  }

  async ask(path: string, options?: ConsulRequest): Promise<HttpAnswer> {
    return answerOf(await this.open(path, options));
  }

  close(): void {
    this.#agent.destroy();
  }
}

export async function answerOf(response: IncomingMessage): Promise<HttpAnswer> {
  let text = '';
  for await (const chunk of response.setEncoding('utf8')) {
    text += chunk;
    if (text.length > ANSWER_LENGTH_MAX) throw new Error('its answer is too long');
  }
  return { status: response.statusCode ?? 0, text };
}

/** The status and the first line of an unexpected answer. */
export const describeAnswer = ({ status, text }: HttpAnswer): string =>
  `it answered ${status} ${text.trim().split('\n', 1)[0]!.slice(0, 200)}`.trimEnd();

/** Throws unless the server speaks Consul's API. `status/leader` needs no token. */
export async function checkIsConsul(client: ConsulClient): Promise<void> {
  const notConsul = "this is not a port of Consul's HTTP API";
  const answer = await client.ask('status/leader').catch((error: NodeJS.ErrnoException) => {
    throw error.code?.startsWith('HPE_') ? new Error(notConsul) : error;
  });
  if (answer.status === 200 && /^".*"\s*$/.test(answer.text)) return;
  if (answer.status === 400 && !client.isSecure && /HTTPS/.test(answer.text)) {
    throw new Error('the port uses TLS: begin the address with https://');
  }
  throw new Error([200, 404].includes(answer.status) ? notConsul : describeAnswer(answer));
}

export const keyPath = (key: string): string =>
  `kv/${encodeURIComponent(key).replaceAll('%2F', '/')}`;

/** Whether the key fits a URL. Consul redirects `//`, `.`, `..` and refuses control characters. */
export const fitsInPath = (key: string): boolean =>
  !/(^|\/)\.{0,2}\/|(^|\/)\.\.?$|[\p{C}\u2028\u2029]/u.test(key);

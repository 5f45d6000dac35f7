import { createHash } from 'node:crypto';
import { Agent, request as httpRequest, type IncomingHttpHeaders } from 'node:http';
import { gunzipSync } from 'node:zlib';
import { pass } from '../../support/until.ts';
import { IndexNames } from './indexes.ts';
import { expand, type Request, type Step } from './steps.ts';

/** What is compared: `status`, `body`, `waited`, and each header under its name. */
export type Answer = Readonly<Record<string, string>>;

interface Reply {
  readonly path: string;
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
  readonly tookMs: number;
}

/** These describe the connection or the framing, not the answer. */
const TRANSPORT = ['date', 'connection', 'keep-alive', 'content-length', 'transfer-encoding'];
const UUID = /[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g;
/** Only Consul stores a node and its `serfHealth`, so their indexes have no counterpart. */
const NODE_INDEXES =
  /("Meta":{[^}]*}|"Type":"","Definition":{}),"CreateIndex":\d+,"ModifyIndex":\d+/g;
const SHOWN_MAX = 4000;

/** Sends the steps of a script to one server, and masks what is bound to differ in its answers. */
export class Player {
  readonly #address: string;
  readonly #agent = new Agent({ keepAlive: true });
  readonly #variables = new Map<string, string>();
  /** The variable of each session, in the order of creation. */
  readonly #sessions = new Map<string, string>();
  #indexes = new IndexNames();
  #started: Promise<Reply> | undefined;

  constructor(address: string, token = '') {
    this.#address = address;
    this.#variables.set('token', token);
  }

  /** Undefined for a step without an answer. */
  async play(step: Step): Promise<Answer | undefined> {
    switch (step.kind) {
      case 'section':
        this.#indexes = new IndexNames();
        return undefined;
      case 'pause':
        await pass(step.ms);
        return undefined;
      case 'start':
        this.#started = this.#send(step.request);
        // No event says that a query is blocked. After a round trip, it very probably is.
        await this.#send({ method: 'GET', path: '/v1/kv/none?consistent', headers: {}, body: '' });
        return undefined;
      case 'finish':
        return this.#mask(await this.#started!);
      case 'request': {
        const reply = await this.#send(step.request);
        if (step.keepAs !== undefined) this.#keep(step.keepAs, reply);
        return this.#mask(reply);
      }
    }
  }

  close(): void {
    this.#agent.destroy();
  }

  #keep(name: string, { body, headers }: Reply): void {
    const id = /^{"ID":"(.*)"}/.exec(body)?.[1];
    if (id !== undefined) this.#sessions.set(id, `$${name}`);
    if (id !== undefined) this.#variables.set(name.toUpperCase(), id.toUpperCase());
    this.#variables.set(name, id ?? String(headers['x-consul-index']));
  }

  #send({ method, headers, ...request }: Request): Promise<Reply> {
    const filled = (text: string): string => expand(text, this.#variables);
    const [host, port] = this.#address.split(':');
    const path = filled(request.path);
    const body = Buffer.from(filled(request.body), 'latin1');
    const sent = httpRequest({ host, port, method, path, agent: this.#agent });
    for (const [name, value] of Object.entries(headers))
      sent.setHeader(name, filled(value).split(' & '));
    if (body.length > 0 && !sent.hasHeader('transfer-encoding')) {
      sent.setHeader('content-length', body.length);
    }
    const sentAt = performance.now();
    return new Promise((resolve, reject) => {
      sent.on('error', reject).end(body);
      sent.on('response', async (response) => {
        const { statusCode: status = 0, headers } = response;
        const bytes = Buffer.concat(await response.toArray());
        const text = (headers['content-encoding'] ? gunzipSync(bytes) : bytes).toString('latin1');
        resolve({ path, status, headers, body: text, tookMs: performance.now() - sentAt });
      });
    });
  }

  #mask({ path, status, headers, body, tookMs }: Reply): Answer {
    const answer: Record<string, string> = { status: String(status), body: this.#maskBody(body) };
    for (const [name, value] of Object.entries(headers)) {
      if (!TRANSPORT.includes(name)) answer[name] = String(value);
    }
    const index = answer['x-consul-index'];
    if (index !== undefined) {
      const read = path.replace(/[?&](index|wait)=[^&]*/g, '');
      answer['x-consul-index'] = this.#indexes.ofHeader(Number(index), read);
    }
    // A query that must wait has a short limit, and one that must not has a long one.
    const [, wait, unit] = /[?&]index=.*&wait=([\d.]+)(ms|s)$/.exec(path) ?? [];
    if (wait !== undefined) {
      answer.waited = String(tookMs >= 0.9 * Number(wait) * (unit === 's' ? 1000 : 1));
    }
    return answer;
  }

  #maskBody(body: string): string {
    const masked = this.#sortSessions(body)
      .replace(NODE_INDEXES, '$1')
      .replace(UUID, (id) => this.#sessions.get(id) ?? (/^0{8}/.test(id) ? id : '<id>'))
      .replace(/127\.0\.0\.1:\d+/g, '<address>')
      .replace(/(?<="(?:Create|Modify)Index": ?|modify index )\d+/g, (digits) =>
        this.#indexes.ofRecord(Number(digits)),
      );
    if (masked.length <= SHOWN_MAX) return masked;
    const digest = createHash('sha256').update(masked).digest('hex');
    return `${masked.slice(0, 200)}… (${masked.length} bytes, ${digest})`;
  }

  /** A list of sessions is in the order of their random IDs. */
  #sortSessions(body: string): string {
    const [, list, end] = /^\[{"ID":"(.*)}\](\n?)$/.exec(body) ?? [];
    if (list === undefined) return body;
    const ids = [...this.#sessions.keys()];
    const rank = (session: string): number => ids.indexOf(session.slice(0, 36));
    const sorted = list.split('},{"ID":"').sort((a, b) => rank(a) - rank(b));
    return `[{"ID":"${sorted.join('},{"ID":"')}}]${end}`;
  }
}

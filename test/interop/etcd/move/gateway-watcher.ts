import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { type RequestOptions, request } from 'node:https';
import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import { pass } from '../../../support/until.ts';

const base64 = (text: string): string => Buffer.from(text).toString('base64');

/** Watches `/written/` through the JSON gateway. It logs in again and resumes after each break. */
export class GatewayWatcher {
  readonly keys: string[] = [];
  readonly cancellations: unknown[] = [];
  readonly #stop = new AbortController();
  readonly #server: RequestOptions;
  #next = 1;

  constructor(server: RequestOptions, password: string) {
    this.#server = server;
    void (async () => {
      for (; !this.#stop.signal.aborted; await pass(200))
        await this.#watch(password).catch(() => {});
    })();
  }

  close(): void {
    this.#stop.abort();
  }

  async #post(path: string, body: object, authorization = ''): Promise<IncomingMessage> {
    const headers = authorization ? { authorization } : {};
    const options = { method: 'POST', path, headers, agent: false, signal: this.#stop.signal };
    const sent = request({ ...this.#server, ...options }).on('error', () => {});
    return (await once(sent.end(JSON.stringify(body)), 'response'))[0];
  }

  async #watch(password: string): Promise<void> {
    const login = await this.#post('/v3/auth/authenticate', { name: 'root', password });
    const { token } = (await json(login)) as { token?: string };
    if (token === undefined) return;
    const range = { key: base64('/written/'), range_end: base64('/written0') };
    const create_request = { ...range, start_revision: this.#next };
    const response = await this.#post('/v3/watch', { create_request }, token);
    for await (const line of createInterface({ input: response })) {
      const { result } = JSON.parse(line);
      if (result?.canceled) this.cancellations.push(result);
      for (const { kv } of result?.events ?? []) {
        this.keys.push(Buffer.from(kv.key, 'base64').toString());
        this.#next = Number(kv.mod_revision) + 1;
      }
    }
  }
}

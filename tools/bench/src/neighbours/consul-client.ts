import { Agent, request } from 'node:http';

export interface ConsulAnswer {
  /** X-Consul-Index, or 0. */
  readonly index: number;
  /** The first bytes of the body. */
  readonly text: string;
}

/** A Consul client that opens one kept-alive connection for each request in flight. */
export class ConsulConnection {
  readonly #agent = new Agent({ keepAlive: true });
  readonly #port: number;

  constructor(port: number) {
    this.#port = port;
  }

  /** `path` follows `/v1/`. Rejects on any status but 200. */
  ask(method: 'GET' | 'PUT', path: string, body?: string | Buffer): Promise<ConsulAnswer> {
    const target = { host: '127.0.0.1', port: this.#port, path: `/v1/${path}` };
    return new Promise((resolve, reject) => {
      const sent = request({ ...target, method, agent: this.#agent }, (response) => {
        let text = '';
        response.on('data', (chunk: Buffer) => {
          if (text.length < 200) text += chunk.toString('latin1', 0, 200);
        });
        response.on('error', reject).on('end', () => {
          const index = Number(response.headers['x-consul-index'] ?? 0);
          if (response.statusCode === 200) resolve({ index, text });
          else reject(new Error(`HTTP ${response.statusCode} ${text.trim()}`));
        });
      });
      sent.on('error', reject).end(body);
    });
  }

  close(): void {
    this.#agent.destroy();
  }
}

// The quiet client has its own process, so that the careless client's work does not delay it.
// Arguments: PROTOCOL=PORT … It sends 'ready', starts measuring at the first message, and answers
// the second with its reports.
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Protocol } from '../headline/rows.ts';
import { type Holder, OPEN_HOLDER } from './holders.ts';

const PAUSE_MS = 10;
const OPEN_ATTEMPTS = 100;

export interface QuietReport {
  readonly protocol: Protocol;
  readonly worstMs: number;
  readonly errors: number;
  readonly hasLostLock: boolean;
}

class QuietClient {
  readonly #protocol: Protocol;
  readonly #holder: Holder;
  #worstMs = 0;
  #errors = 0;
  #hasLostLock = false;
  #renewedAtMs = performance.now();
  #sentAtMs: number | undefined;

  constructor(protocol: Protocol, holder: Holder) {
    this.#protocol = protocol;
    this.#holder = holder;
  }

  async run(): Promise<never> {
    for (;;) {
      await this.#timed(() => this.#renew());
      await this.#timed(this.#holder.acquire);
      await this.#timed(this.#holder.release);
      await sleep(PAUSE_MS);
    }
  }

  forgetLatencies(): void {
    this.#worstMs = 0;
  }

  report(): QuietReport {
    const unanswered = this.#sentAtMs === undefined ? [] : [performance.now() - this.#sentAtMs];
    return {
      protocol: this.#protocol,
      worstMs: Math.max(this.#worstMs, ...unanswered),
      errors: this.#errors,
      hasLostLock: this.#hasLostLock || this.#isOverdue,
    };
  }

  get #isOverdue(): boolean {
    return performance.now() - this.#renewedAtMs > this.#holder.patienceMs;
  }

  async #renew(): Promise<void> {
    const sentAtMs = performance.now();
    if (!(await this.#holder.renew()) || this.#isOverdue) this.#hasLostLock = true;
    this.#renewedAtMs = sentAtMs;
  }

  async #timed(request: () => Promise<unknown>): Promise<void> {
    this.#sentAtMs = performance.now();
    await request().catch(() => this.#errors++);
    this.#worstMs = Math.max(this.#worstMs, performance.now() - this.#sentAtMs);
    this.#sentAtMs = undefined;
  }
}

/** A new cluster refuses some requests until its members have agreed on the feature level. */
async function open(protocol: Protocol, port: number): Promise<Holder> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await OPEN_HOLDER[protocol](port);
    } catch (error) {
      if (attempt === OPEN_ATTEMPTS) throw error;
      await sleep(100);
    }
  }
}

process.once('disconnect', () => process.exit());
const clients = await Promise.all(
  process.argv.slice(2).map(async (word) => {
    const [protocol, port] = word.split('=') as [Protocol, string];
    const client = new QuietClient(protocol, await open(protocol, Number(port)));
    void client.run();
    return client;
  }),
);
process.send!('ready');
await once(process, 'message');
for (const client of clients) client.forgetLatencies();
await once(process, 'message');
process.send!(clients.map((client) => client.report()));

// Lock clients that take turns without any fence, so the checker judges their holds by time.
import { setTimeout as sleep } from 'node:timers/promises';
import { Holds, monotonicNs } from '../../../tools/checker/src/index.ts';
import { until } from '../../support/until.ts';
import { LockClient, type LockLibrary } from './lock-client.ts';

const LOCK = 'row';
const WITHIN_MS = 120_000;

interface Worker {
  readonly library: LockLibrary;
  updates: number;
  stop(): Promise<void>;
}

export class Fleet {
  readonly holds = new Holds();
  /** Renewals and releases that did not succeed. */
  readonly failures: string[] = [];
  readonly #workers: Worker[] = [];
  readonly #leaseMs: number;
  /** While it is set, the holder keeps the lock. */
  #lingering: { hasHolder: boolean } | undefined;
  #isResting = false;
  #busy = 0;

  constructor(leaseMs: number) {
    this.#leaseMs = leaseMs;
  }

  async add(library: LockLibrary, address: string): Promise<void> {
    const client = await LockClient.start(library, address);
    let isStopped = false;
    const stop = async (): Promise<void> => {
      isStopped = true;
      await running;
      client.kill();
    };
    const worker = { library, updates: 0, stop };
    const running = (async () => {
      for (; !isStopped; await sleep(10 + 20 * Math.random())) {
        if (this.#isResting) continue;
        this.#busy++;
        await this.#cycle(client, worker);
        this.#busy--;
      }
    })();
    this.#workers.push(worker);
  }

  /** Replaces each process in turn, as a deployment does. */
  async redeploy(addresses: readonly string[]): Promise<void> {
    for (const [at, worker] of [...this.#workers].entries()) {
      await worker.stop();
      this.#workers.shift();
      await this.add(worker.library, addresses[at % addresses.length]!);
      await this.progress();
    }
  }

  /** Waits until every worker has made another update. */
  async progress(): Promise<void> {
    if (this.#workers.length === 0) throw new Error('the fleet has no workers');
    const before = this.#workers.map(({ updates }) => updates);
    const behind = () => this.#workers.filter(({ updates }, at) => updates === before[at]);
    const names = () => behind().map(({ library }) => library.name);
    await until(
      () => behind().length === 0,
      WITHIN_MS,
      () => `no update by ${names().join()}`,
    );
  }

  /** One worker holds and renews the lock during `work`, while the others try to take it. */
  async whileHeld(work: () => Promise<void>): Promise<void> {
    const lingering = { hasHolder: false };
    this.#lingering = lingering;
    try {
      await until(
        () => lingering.hasHolder,
        WITHIN_MS,
        () => 'no worker took the lock',
      );
      await work();
      await sleep(200);
    } finally {
      this.#lingering = undefined;
    }
  }

  async whileResting(work: () => Promise<void>): Promise<void> {
    this.#isResting = true;
    await until(() => this.#busy === 0, WITHIN_MS);
    await work();
    this.#isResting = false;
  }

  async stop(): Promise<void> {
    this.#lingering = undefined;
    await Promise.all(this.#workers.splice(0).map((worker) => worker.stop()));
  }

  async #cycle(client: LockClient, worker: Worker): Promise<void> {
    const holder = { client: worker.library.name, door: 'redis', key: LOCK } as const;
    let end = (): void => undefined;
    const ask = async (operation: 'acquire' | 'extend' | 'release'): Promise<boolean> => {
      const askedNs = monotonicNs();
      const lease = operation === 'release' ? '' : ` ${this.#leaseMs}`;
      const answer = await client.ask(`${operation} ${LOCK}${lease}`);
      if (answer !== 'yes' && operation !== 'acquire') {
        this.failures.push(`${worker.library.name}: ${answer}`);
      }
      if (answer !== 'yes' || operation === 'release') return false;
      end();
      // Without a fence, a holder can rely only on the lease that it was promised.
      end = this.holds.begin(holder, askedNs + 0.9e6 * this.#leaseMs);
      return true;
    };
    if (!(await ask('acquire'))) return;
    const lingering = this.#lingering;
    await sleep(2);
    if (lingering?.hasHolder === false) {
      lingering.hasHolder = true;
      for (; this.#lingering === lingering; await sleep(50)) await ask('extend');
    }
    end();
    worker.updates++;
    await ask('release');
  }
}

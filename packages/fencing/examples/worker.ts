import { on } from 'node:events';
import { Redis } from 'ioredis';
import { RESOURCES } from './resources.ts';

/** One sale: books are taken out of the stock under the lock. */
export interface Sale {
  readonly resource: string;
  readonly address: string;
  readonly guarded: boolean;
  readonly redis: string;
  readonly books: number;
}

export interface Found {
  readonly token: number;
  readonly stock: number;
}

export interface Outcome {
  /** What the worker wrote; undefined when it was refused. */
  readonly written?: number;
  readonly refusal?: string;
}

/** Short, so that the example is. Any length can be exceeded by a pause. */
const LEASE_MS = 500;
const owner = `worker-${process.pid}`;
const LOCK = 'example:lock';
const messages = on(process, 'message');

async function sell({ resource, address, guarded, redis, books }: Sale): Promise<void> {
  const { open, leaseMs = LEASE_MS } = RESOURCES.find(({ name }) => name === resource)!;
  const stock = await open(address, guarded);
  const locks = new Redis(`redis://${redis}`);
  try {
    const lease = ['PX', leaseMs, 'BLOCK', 60_000];
    const token = Number(await locks.call('LOCK', 'ACQUIRE', LOCK, owner, ...lease));
    const found = await stock.read(
      async () => (await locks.call('LOCK', 'CHECK', LOCK, token)) === 1,
    );
    // A long garbage collection, a suspended machine, a slow disk: here the worker may be paused.
    process.send?.({ token, stock: found } satisfies Found);
    await messages.next();
    let outcome: Outcome;
    try {
      await stock.write(found - books, token);
      outcome = { written: found - books };
    } catch (error) {
      outcome = { refusal: (error as Error).message };
    }
    await locks.call('LOCK', 'RELEASE', LOCK, owner);
    process.send?.(outcome);
  } finally {
    locks.disconnect();
    await stock.close();
  }
}

for (;;) {
  const { value } = await messages.next();
  await sell(value![0]);
}

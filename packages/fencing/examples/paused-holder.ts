import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { startLockstep } from './lockstep.ts';
import { BOOKS, type Resource } from './resource.ts';
import { RESOURCES } from './resources.ts';
import type { Found, Outcome, Sale } from './worker.ts';

const SOLD = { A: 1, B: 3 };
const RIGHT = BOOKS - SOLD.A - SOLD.B;

/** A process that sells books, and can be stopped as the kernel stops one. */
class Worker {
  readonly #process: ChildProcess = fork(new URL('./worker.ts', import.meta.url));
  readonly #ended: Promise<never>;

  constructor() {
    this.#ended = once(this.#process, 'exit').then(() => {
      throw new Error('a worker ended');
    });
    this.#ended.catch(() => undefined);
    process.once('exit', () => this.#process.kill('SIGKILL'));
  }

  /** Takes the lock and reads the stock. */
  async begin(sale: Sale): Promise<Found> {
    return this.#tell<Found>(sale);
  }

  /** Writes what is left, or is refused. */
  async finish(): Promise<Outcome> {
    return this.#tell<Outcome>('go on');
  }

  signal(name: 'SIGSTOP' | 'SIGCONT' | 'SIGKILL'): void {
    this.#process.kill(name);
  }

  async #tell<Answer>(message: Sale | string): Promise<Answer> {
    const answer = once(this.#process, 'message');
    this.#process.send(message);
    return (await Promise.race([answer, this.#ended]))[0];
  }
}

/** Two workers on each resource, the first paused past its lease; true if the guard always held. */
export async function showPausedHolder(
  redis: string | undefined,
  only: readonly string[],
): Promise<boolean> {
  const lockstep = redis === undefined ? await startLockstep() : undefined;
  const [a, b] = [new Worker(), new Worker()];
  console.log(`Two workers sell books from a stock of ${BOOKS}, under a lock with a short lease.`);
  console.log(
    `A sells ${SOLD.A}, B sells ${SOLD.B}: ${RIGHT} must be left. Between reading and writing`,
  );
  console.log('A is stopped (SIGSTOP); it goes on when its lease has expired and B is done.');
  let held = true;
  try {
    const isWanted = ({ name }: Resource): boolean =>
      only.length === 0 || only.some((word) => name.toLowerCase().includes(word.toLowerCase()));
    for (const resource of RESOURCES.filter(isWanted)) {
      console.log(`\n${resource.name}`);
      for (const guarded of [false, true]) {
        const left = await sellBoth(resource, guarded, redis ?? lockstep!.address, a, b);
        if (guarded && left !== undefined && left !== RIGHT) held = false;
      }
    }
  } finally {
    for (const worker of [a, b]) worker.signal('SIGKILL');
    await lockstep?.stop();
  }
  return held;
}

async function sellBoth(
  resource: Resource,
  guarded: boolean,
  redis: string,
  a: Worker,
  b: Worker,
): Promise<number | undefined> {
  const running = await resource.start(guarded, redis);
  if (running === undefined) {
    if (guarded) console.log('  left out: it is not installed here');
    return undefined;
  }
  const { address } = running;
  const sale = { resource: resource.name, address, guarded, redis };
  const first = await a.begin({ ...sale, books: SOLD.A });
  a.signal('SIGSTOP');
  // B waits in the lock's queue until A's lease has expired.
  const second = await b.begin({ ...sale, books: SOLD.B });
  const sold = await b.finish();
  a.signal('SIGCONT');
  const late = await a.finish();
  console.log(`  ${guarded ? 'with the guard' : 'without a guard'}`);
  console.log(`    A (token ${first.token}) reads ${first.stock} and is paused`);
  console.log(`    B (token ${second.token}) reads ${second.stock}, writes ${sold.written}`);
  if (late.refusal === undefined) {
    console.log(`    A wakes up and writes ${late.written}`);
  } else {
    console.log(`    A wakes up and is refused: ${late.refusal}`);
    const again = await a.begin({ ...sale, books: SOLD.A });
    const done = await a.finish();
    console.log(
      `    A starts over (token ${again.token}): reads ${again.stock}, writes ${done.written}`,
    );
  }
  const stock = await resource.open(address, guarded);
  const left = await stock.read();
  await stock.close();
  await running.stop();
  console.log(`    ${left} left: ${left === RIGHT ? 'right' : `WRONG, the sale of B is lost`}`);
  return left;
}

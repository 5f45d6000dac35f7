// Sentinel and Cluster clients with default settings go through each fault together, on new nodes.
// With a majority they must work again while the fault lasts, and otherwise after it.
import type { Caller } from '../../interop/drivers/driver.ts';
import { type LibraryName, opening, type Worker } from '../../interop/drivers/libraries.ts';
import { pass, until } from '../../support/until.ts';
import { NODES, type Nodes } from '../nodes.ts';
import type { Strike } from '../plan.ts';
import type { Supervisor } from '../supervisor.ts';

/** `replica` is a Sentinel client that is set to read from replicas. */
type Mode = 'sentinel' | 'replica' | 'cluster';

interface Client extends Worker {
  readonly mode: Mode;
}

const MODES = ['sentinel', 'cluster', 'replica'] as const;
const inModes = (library: LibraryName, recipe: string, modes: readonly Mode[] = MODES): Client[] =>
  modes.map((mode) => ({ library, recipe, mode }));

export const FAILOVER_CLIENTS: readonly Client[] = [
  ...inModes('ioredis', 'SET-NX'),
  ...inModes('ioredis', 'socketTimeout', ['replica']),
  ...inModes('node-redis', 'SET-NX'),
  ...inModes('redis-py', 'Lock'),
  ...inModes('go-redis', 'go-redis'),
  ...inModes('rueidis', 'rueidis'),
  ...inModes('Jedis', 'SET-NX', ['sentinel', 'cluster']),
  ...inModes('Lettuce', 'SET-NX'),
  ...inModes('Redisson', 'Lock', ['sentinel', 'cluster']),
];

/** By default it has no time limit for replies, and does not listen for `+sdown`. So with Redis too. */
const STAYS_AT_FROZEN_REPLICA = 'ioredis SET-NX, replica';
const REST_MS = 400;
/** As a supervisor would restart a program that fails to start. */
const RESTART_MS = 2000;
/** Far beyond Lettuce's longest wait between two attempts to connect. */
const PATIENCE_MS = 180_000;

export async function failover(supervisor: Supervisor): Promise<void> {
  const table: Record<string, Record<string, string>> = {};
  await supervisor.inParallel(supervisor.strikes, async (strikes) => {
    for (const strike of strikes) {
      const state = `${strike.fault} ${strike.victims.map((at) => (at ? 'replica' : 'master'))}`;
      for (const [name, cell] of await play(supervisor, strike, state)) {
        table[name] = { ...table[name], [state]: cell };
      }
    }
  });
  console.log('Each cell has the longest stall in seconds, and the number of failed calls.');
  console.table(table);
}

async function play(supervisor: Supervisor, { fault, victims, ms }: Strike, state: string) {
  const nodes = await supervisor.start();
  const master = await nodes.leader();
  const nodeAt = (offset: number): number => (master + offset) % 3;
  const hasMajority = victims.length < 2;
  // Clients list first the node whose answers help them least. A frozen one gives none.
  const first = hasMajority && fault !== 'freeze' ? victims[0]! : 2;
  const programs = (supervisor.plan.workers as Client[]).map((client) => {
    // go-redis keeps to one Sentinel. If that and its replica are frozen, it stays, also with Redis.
    const avoids = fault === 'freeze' && client.library === 'go-redis' && client.mode === 'replica';
    const order = NODES.map((i) => (first + i) % 3).filter((at) => !avoids || at !== victims[0]);
    return new Program(supervisor, client, nodes, order.map(nodeAt), nodeAt(1));
  });
  async function expectSteps(some: readonly Program[], otherwise: string): Promise<void> {
    const fromMs = performance.now();
    const idle = () => some.filter((program) => !program.hasWorked(fromMs));
    await until(() => idle().length === 0, PATIENCE_MS).catch(() => {
      for (const { name, errors } of idle()) {
        supervisor.violated(`${state}: ${name} ${otherwise}: ${errors.at(-1)}`);
      }
    });
  }

  await expectSteps(programs, 'never works');
  for (const { errors } of programs) errors.length = 0;
  const fromMs = performance.now();
  // The link between Sentinel's master and the leader breaks. Redis has no transfer.
  if (fault === 'reset a link') await nodes.transfer(nodeAt(1));
  const repair = await supervisor.inject(nodes, fault, victims.map(nodeAt));
  const brokenMs = performance.now();
  // After a loss of all nodes, one is back.
  if (victims.length === 3) nodes.resume(nodeAt(2));
  await pass(ms);
  const stays = programs.find(({ name }) => fault === 'freeze' && name === STAYS_AT_FROZEN_REPLICA);
  const moving = programs.filter((program) => hasMajority && program !== stays);
  await expectSteps(moving, 'does not move');
  if (stays?.hasWorked(brokenMs + ms / 2)) {
    supervisor.violated(`${state}: ${stays.name} was not at the frozen replica`);
  }
  const toMs = performance.now();
  await repair();
  await nodes.heal();
  await expectSteps(programs, 'needs a restart');

  // Without a majority, a stall counts from the first write that succeeds again.
  const writes = programs.flatMap(({ client, stepsMs }) =>
    client.mode === 'replica' ? [] : stepsMs,
  );
  const sinceMs = hasMajority ? fromMs : Math.min(...writes.filter((at) => at > toMs));
  for (const program of programs) program.stop();
  await supervisor.finish(nodes);
  return programs.map((one) => [one.name, one === stays ? 'stays' : one.cell(sinceMs)] as const);
}

/** One client that takes a lock or reads a key, rests, and does that again. */
class Program {
  readonly name: string;
  readonly client: Client;
  /** When each step succeeded. */
  readonly stepsMs: number[] = [];
  readonly errors: string[] = [];
  readonly #caller: Caller;
  readonly #end = new AbortController();

  constructor(
    supervisor: Supervisor,
    client: Client,
    nodes: Nodes,
    order: number[],
    replica: number,
  ) {
    const { library, recipe, mode } = client;
    this.name = `${library} ${recipe}, ${mode}`;
    this.client = client;
    this.#caller = supervisor.clients.driverOf(client).attach();
    const ports = nodes.ports[mode === 'cluster' ? mode : 'sentinel']!;
    const addresses = `${mode}/${order.map((node) => `127.0.0.1:${ports[node]}`)}`;
    // Lockstep's Sentinel names a member's own Sentinel port.
    const replicaPort = nodes.ports[nodes.cluster ? 'sentinel' : 'redis']![replica]!;
    void this.#run(addresses, replicaPort, AbortSignal.any([supervisor.signal, this.#end.signal]));
  }

  hasWorked(fromMs: number): boolean {
    return (this.stepsMs.at(-1) ?? 0) > fromMs;
  }

  cell(fromMs: number): string {
    const times = [fromMs, ...this.stepsMs.filter((ms) => ms > fromMs)];
    const gapMs = Math.max(REST_MS, ...times.slice(1).map((ms, i) => ms - times[i]!));
    return `${((gapMs - REST_MS) / 1000).toFixed(1)} (${this.errors.length})`;
  }

  stop(): void {
    this.#end.abort();
  }

  async #run(addresses: string, replicaPort: number, signal: AbortSignal): Promise<void> {
    const { library, mode } = this.client;
    // ioredis picks a replica at random, so it connects again until it has the one that may freeze.
    const picks = library === 'ioredis' && mode === 'replica';
    while (!signal.aborted) {
      if (!(await this.#succeeds(`${opening(this.client)} ${addresses} -`))) await pass(RESTART_MS);
      else if (!picks || (await this.#succeeds(`uses ${replicaPort}`))) break;
      else await this.#succeeds('close').then(() => pass(20));
    }
    for (let step = 0; !signal.aborted; step++) {
      if (await this.#step(`{job}${library}:${this.#caller.id}:${step}`)) {
        this.stepsMs.push(performance.now());
      }
      await pass(REST_MS);
    }
    await this.#succeeds('close');
  }

  async #step(key: string): Promise<boolean> {
    if (this.client.mode === 'replica') return this.#succeeds(`read ${key}`);
    if (!(await this.#succeeds(`acquire ${key} 60000 exclusive`))) return false;
    if (this.client.library !== 'Redisson') return true;
    // Its read goes to a replica, if it knows any. Its watchdog would keep the lock for ever.
    return (await this.#succeeds(`read ${key}:setting`)) && this.#succeeds(`release ${key}`);
  }

  #succeeds(request: string): Promise<boolean> {
    return this.#caller.ask(request).catch(({ message }: Error) => {
      this.errors.push(message);
      return false;
    });
  }
}

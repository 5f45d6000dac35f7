// The holders check: every library releases a lock of its own just as a fault begins.
// docs/internals/holders.md has the method.
import type { Caller } from '../../interop/drivers/driver.ts';
import { nameOf, protocolOf, type Worker } from '../../interop/drivers/libraries.ts';
import type { Nodes } from '../nodes.ts';
import type { Strike } from '../plan.ts';
import { Random } from '../random.ts';
import type { Supervisor } from '../supervisor.ts';
import { type Way, Ways } from '../ways.ts';
import { Contest, type Entrant } from './contest.ts';

export const HOLDERS: readonly (Worker & Entrant)[] = [
  { library: 'Redisson', recipe: 'Lock' },
  { library: 'Lettuce', recipe: 'SET-NX', canExtend: true },
  { library: 'redis-py', recipe: 'Lock', canExtend: true },
  { library: 'redis-py', recipe: 'pipeline', canExtend: true, hasPipelines: true },
  { library: 'ioredis', recipe: 'SET-NX', canExtend: true },
  { library: 'clientv3', recipe: 'Mutex', hasPipelines: true },
  { library: 'jetcd', recipe: 'Lock' },
  { library: 'lockstep-client', recipe: 'lock' },
  { library: 'lockstep-python', recipe: 'lock' },
  { library: 'Curator', recipe: 'InterProcessMutex' },
  { library: 'kazoo', recipe: 'Lock' },
  { library: 'consul-api', recipe: 'Session' },
  { library: 'lockstep-go', recipe: 'lock' },
  { library: 'lockstep-java', recipe: 'lock' },
];

/** A lock is stuck if a healthy cluster has not granted it to both programs within this time. */
const PATIENCE_MS = 120_000;

interface Entry {
  readonly row: string;
  readonly contest: Contest;
}

export async function holders(supervisor: Supervisor): Promise<void> {
  const entries: Entry[] = [];
  await supervisor.inParallel([...supervisor.strikes.entries()], async (rounds) => {
    const nodes = await supervisor.start();
    const arena = new Arena(supervisor, nodes, await Ways.start(supervisor, nodes));
    for (const [round, strike] of rounds) entries.push(...(await arena.play(round, strike)));
  });
  const overlaps = supervisor.holds.violations();
  const rows = [...Map.groupBy(entries, ({ row }) => row)].map(([row, own]) => {
    const hasOverlap = ({ contest }: Entry) =>
      overlaps.some((why) => why.includes(` ${contest.key}:`));
    return [row, { faults: own.length, 'two holders': own.filter(hasOverlap).length }];
  });
  console.table(Object.fromEntries(rows.sort()));
}

/** One cluster. Each library changes its way of connecting from round to round. */
class Arena {
  readonly #supervisor: Supervisor;
  readonly #nodes: Nodes;
  readonly #ways: Ways;
  /** By worker, way and number. They connect when they are first needed. */
  readonly #programs = new Map<string, Promise<Caller>[]>();

  constructor(supervisor: Supervisor, nodes: Nodes, ways: Ways) {
    this.#supervisor = supervisor;
    this.#nodes = nodes;
    this.#ways = ways;
  }

  /** In a round without a fault, the release waits behind a long pipeline. */
  async play(round: number, strike: Strike): Promise<Entry[]> {
    const [supervisor, nodes] = [this.#supervisor, this.#nodes];
    const victim = ((await nodes.leader()) + strike.victims[0]!) % 3;
    const entries = await Promise.all(
      this.#ways.usableBy(supervisor.plan.workers!).map((worker, i) => {
        const ways = this.#ways.of(protocolOf(worker));
        return this.#begin(worker, ways[(round + i) % ways.length]!, round, victim);
      }),
    );
    const successor = new Random(supervisor.seed, `${round}`).chance(2 / 3) ? 'releaser' : 'both';
    const { promise: begun, resolve } = Promise.withResolvers<void>();
    const healed = supervisor.strike(nodes, strike, resolve).then(() => nodes.heal());
    await Promise.race([begun, healed]);
    await Promise.all(
      entries.map(async ({ row, contest }) => {
        if (strike.fault === 'none') await contest.abandon();
        await contest.play(successor, healed);
        // A stuck program may never return from its call.
        if (contest.isStuck) this.#programs.delete(row);
      }),
    );
    return entries;
  }

  async #begin(worker: Worker & Entrant, way: Way, round: number, victim: number): Promise<Entry> {
    const supervisor = this.#supervisor;
    const [row, door] = [`${nameOf(worker)}, ${way}`, protocolOf(worker)];
    const key = `${worker.library}-${worker.recipe}-${way}-${round + 1}`;
    const programs = this.#programs.getOrInsert(row, []);
    const program = (i: number): Promise<Caller> =>
      (programs[i] ??= supervisor.clients.open(worker, this.#ways.addresses(door, way, i), key));
    // If each program knows one node, A's is the victim. Otherwise two programs change roles.
    const [first, count] = way === 'one' ? [victim, 3] : [round % 2, 2];
    const callers = [await program(first), await program((first + 1) % count)];
    if (worker.hasPipelines) callers.push(await program(count));
    const leaseMs = supervisor.plan.limits!.LEASE_MS!;
    const lock = { ...worker, door, key, leaseMs, patienceMs: PATIENCE_MS };
    const contest = new Contest(supervisor, lock, callers);
    await contest.begin();
    return { row, contest };
  }
}

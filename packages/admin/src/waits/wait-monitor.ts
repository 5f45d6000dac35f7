// Samples the locks that have waiters, so that taking and releasing a lock costs nothing more.
// A wait lasts for as long as both its waiter and the lock's holders stay the same.

import { createSlicer, settled } from '@lockstep/listener';
import { type ByteString, mapSliced, type Sliced } from '@lockstep/model';
import type { LockParty } from '@lockstep/replica';
import type { Alarm, ClientIdentity } from '../api.ts';
import { AUTHORED_BYTES_MAX, wantedOf } from '../clients/identify.ts';
import type { LockMonitor } from '../locks/lock-monitor.ts';
import type { LockSource } from '../locks/lock-source.ts';
import { deadlockAlarm } from './deadlock-alarm.ts';
import type { FindUnqueued, Unqueued } from './unqueued.ts';
import { type AwaitedLock, type Wait, WaitGraph } from './wait-graph.ts';
import { workerOf } from './workers.ts';

const SAMPLE_TICKS = 5;
const DEADLOCK_TICKS = 30;
/** For each protocol. */
const PARTIES_MAX = 5000;
const PARTIES_PER_LOCK_MAX = 100;

interface Waiter {
  readonly party: LockParty;
  /** Known only for a waiter outside the queue. */
  readonly client: ClientIdentity | undefined;
  /** The tick of the first sample that had this wait. */
  readonly since: number;
}

interface Sampled extends Omit<AwaitedLock, 'holders'> {
  readonly holders: readonly LockParty[];
  readonly waiters: ReadonlyMap<string, Waiter>;
}

const idOf = ({ token, owner }: LockParty): string => `${token} ${owner}`;

export class WaitMonitor {
  readonly unqueued: FindUnqueued;
  readonly #monitor: LockMonitor;
  readonly #slicer = createSlicer();
  #sampled = new Map<string, Sampled>();
  #graph = new WaitGraph([]);
  #alarms: readonly Alarm[] = [];
  #ticks = 0;
  #isSampling = false;

  constructor(monitor: LockMonitor, unqueued: FindUnqueued) {
    this.#monitor = monitor;
    this.unqueued = unqueued;
  }

  /** Call it once a second. Returns at most one alarm. */
  tick(): readonly Alarm[] {
    if (++this.#ticks % SAMPLE_TICKS === 0 && !this.#isSampling) {
      this.#isSampling = true;
      // Monitoring must never stop a member.
      void this.#update(this.#ticks)
        .catch(() => this.#forget())
        .finally(() => {
          this.#isSampling = false;
        });
    }
    return this.#alarms;
  }

  /** The locks for which a holder waited in the last two samples, and whose holder is unchanged. */
  awaitedBy(
    protocol: string,
    holder: LockParty,
    client: ClientIdentity | undefined,
  ): AwaitedLock[] {
    const waits = this.#graph.waitsOf(workerOf(protocol, holder, client));
    const { time } = this.#monitor.replica.state;
    return [...new Set(waits.map(({ lock }) => lock))].filter(
      ({ source, key, holders }) =>
        source.inspector.summary(key, time, false)?.token === (holders[0]?.party.token ?? 0),
    );
  }

  #forget(): void {
    this.#sampled.clear();
    this.#graph = new WaitGraph([]);
    this.#alarms = [];
  }

  #run<T>(work: Sliced<T>): Promise<T> {
    return settled(work, (steps, done) => this.#slicer.run(steps, done));
  }

  async #update(tick: number): Promise<void> {
    // Without a quorum, no queue moves.
    if (!this.#monitor.replica.inContact) return this.#forget();
    this.#sampled = await this.#run(this.#sample(await this.unqueued({}), tick));
    const waits = await this.#waitsBefore(tick);
    this.#graph = new WaitGraph(waits);
    const lasting = waits.filter(({ since }) => tick - since >= DEADLOCK_TICKS);
    const cycle = await this.#run(this.#graph.cycleIn(lasting));
    this.#alarms = cycle.length === 0 ? [] : [deadlockAlarm(cycle)];
  }

  *#sample(unqueued: readonly Unqueued[], tick: number): Sliced<Map<string, Sampled>> {
    const sampled = new Map<string, Sampled>();
    const { time } = this.#monitor.replica.state;
    for (const source of this.#monitor.sources) {
      const awaited = new Map<ByteString, Unqueued[]>();
      for (const one of unqueued.filter(({ protocol }) => protocol === source.protocol)) {
        if (!awaited.get(one.key)?.push(one)) awaited.set(one.key, [one]);
      }
      for (const key of source.inspector.contended?.() ?? []) {
        if (awaited.size >= PARTIES_MAX) break;
        if (!awaited.has(key) && key.length <= AUTHORED_BYTES_MAX) awaited.set(key, []);
        yield;
      }
      let room = PARTIES_MAX;
      for (const [key, outside] of awaited) {
        yield;
        const lock = this.#read(source, key, outside, time, tick);
        if (lock === undefined) continue;
        sampled.set(`${source.number} ${key}`, lock);
        room -= lock.holders.length + lock.waiters.size;
        if (room <= 0) break;
      }
    }
    return sampled;
  }

  #read(
    source: LockSource,
    key: ByteString,
    outside: readonly Unqueued[],
    clusterMs: number,
    tick: number,
  ): Sampled | undefined {
    const summary = source.inspector.summary(key, clusterMs, false);
    if (summary === undefined || source.isHidden(key)) return undefined;
    const [holders, queue] = this.#monitor.places.parties(
      source,
      key,
      clusterMs,
      PARTIES_PER_LOCK_MAX,
    );
    if (holders.length > PARTIES_PER_LOCK_MAX) return undefined;
    const last = this.#sampled.get(`${source.number} ${key}`);
    const hasMoved = last?.holders.map(idOf).join() !== holders.map(idOf).join();
    const waiters = new Map<string, Waiter>();
    const add = (party: LockParty, client?: ClientIdentity): void => {
      if (party.uncertain || party.isCandidate) return;
      const id = party.owner === '' ? `${client?.id}` : idOf(party);
      const since = hasMoved ? tick : (last?.waiters.get(id)?.since ?? tick);
      waiters.set(id, { party, client, since });
    };
    for (const party of queue) add(party);
    for (const { party, client } of outside) add(party, client);
    const { isSemaphore = false } = summary;
    return waiters.size === 0 ? undefined : { source, key, holders, waiters, isSemaphore };
  }

  /** The waits that an earlier sample had too, with their clients. */
  async #waitsBefore(tick: number): Promise<(Wait & Pick<Waiter, 'since'>)[]> {
    const locks = await this.#run(
      mapSliced(this.#sampled.values(), (lock) => {
        const waiters = [...lock.waiters.values()].filter(({ since }) => since < tick);
        return waiters.length === 0 ? undefined : { ...lock, waiters };
      }),
    );
    const wanted = locks.flatMap(({ source, key, holders, waiters }) =>
      [...holders, ...waiters.map(({ party }) => party)].map((party) =>
        wantedOf(source.protocol, key, party),
      ),
    );
    const { clients } = await this.#monitor.identify(wanted);
    let at = 0;
    const waits = await this.#run(
      mapSliced(locks, ({ source, key, isSemaphore, ...parties }) => {
        const holders = parties.holders.map((one) => workerOf(source.protocol, one, clients[at++]));
        const lock = { source, key, isSemaphore, holders };
        return parties.waiters.map(({ party, client, since }) => {
          const found = clients[at++];
          return { lock, since, worker: workerOf(source.protocol, party, client ?? found) };
        });
      }),
    );
    return waits.flat();
  }
}

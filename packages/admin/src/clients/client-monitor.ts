import { createSlicer, settled } from '@lockstep/listener';
import type { Clock, Sliced } from '@lockstep/model';
import type { Clients, Replica } from '@lockstep/replica';
import type { Metric } from 'prom-client';
import type { Alarm, ClientList } from '../api.ts';
import type { LockMonitor } from '../locks/lock-monitor.ts';
import { scrapedNumbers } from '../scraped.ts';
import { declareUnqueued, type FindUnqueued, type OwnWaiters } from '../waits/unqueued.ts';
import { Activity } from './activity.ts';
import { Authors } from './authors.ts';
import { HeldAlarm } from './held-alarm.ts';
import type { Identified, Wanted } from './identify.ts';
import { identityOf } from './identity.ts';
import { type Answers, MemberCalls } from './member-calls.ts';
import {
  type CloseQuestion,
  type Found,
  type ListQuestion,
  OwnClients,
  type OwnList,
} from './own-clients.ts';

const SAMPLE_TICKS = 5;
const SWEEP_TICKS = 10;

/** Who is who: this member's clients, and the questions to the other members about theirs. */
export class ClientMonitor {
  readonly calls: MemberCalls;
  readonly closeClients: (question: CloseQuestion) => Promise<Answers<number>>;
  readonly unqueued: FindUnqueued;
  /** Empty on a member without an admin port. */
  ownWaiters: OwnWaiters = () => [];
  readonly #find: (wanted: readonly Wanted[]) => Promise<Answers<Found[]>>;
  readonly #list: (question: ListQuestion) => Promise<Answers<OwnList>>;
  readonly #replica: Replica;
  readonly #clients: Clients;
  readonly #clock: Clock;
  readonly #activity: Activity;
  readonly #authors: Authors;
  readonly #own: OwnClients;
  readonly #held: HeldAlarm;
  readonly #totals = new Map<string, { workMs: number; heldMs: number }>();
  readonly #slicer = createSlicer();
  readonly #stopObserving: () => void;
  #ticks = 0;
  #sampledMs: number;
  #isSweeping = false;

  constructor(replica: Replica, clients: Clients, clock: Clock) {
    this.#replica = replica;
    this.#clients = clients;
    this.#clock = clock;
    this.#sampledMs = clock.monotonicMs();
    this.#held = new HeldAlarm((client) => identityOf(replica, client));
    this.#activity = new Activity(clock, (client, added) => {
      const { protocol } = client.connection;
      const { workMs = 0, heldMs = 0 } = this.#totals.get(protocol) ?? {};
      this.#totals.set(protocol, { workMs: workMs + added.workMs, heldMs: heldMs + added.heldMs });
      this.#held.add(client, added);
    });
    this.#authors = new Authors(replica, clients);
    const own = new OwnClients(replica, clients, this.#activity, this.#authors);
    this.#own = own;
    this.#stopObserving = clients.observeEnds((client) => {
      this.#activity.ended(client);
      this.#authors.ended(client);
    });
    this.calls = new MemberCalls(replica, clock);
    this.unqueued = declareUnqueued(replica, this.calls, () => this.ownWaiters());
    // Each kind has a slicer of its own, so that a long listing delays no other kind.
    const declare = <Q, A>(kind: string, answer: (question: Q) => Sliced<A>) => {
      const slicer = createSlicer();
      return this.calls.declare(kind, (question: Q) =>
        settled(answer(question), (work, done) => slicer.run(work, done)),
      );
    };
    this.#find = declare('find clients', (wanted: readonly Wanted[]) => own.find(wanted));
    this.#list = declare('list clients', (question: ListQuestion) => own.list(question));
    this.closeClients = declare('close clients', (question: CloseQuestion) => own.close(question));
  }

  /** From now on, remembers who asks for these locks. */
  follow(locks: LockMonitor): void {
    this.#own.sources = locks.sources;
    locks.rememberAuthors(this.#authors, (wanted) => this.identify(wanted));
  }

  async identify(wanted: readonly Wanted[]): Promise<Identified> {
    if (wanted.length === 0) return { clients: [], missing: [] };
    const { answers, missing } = await this.#find(wanted);
    const best: Found[] = [];
    for (const found of answers.flat()) {
      if (found.rank > (best[found.at]?.rank ?? -1)) best[found.at] = found;
    }
    return { clients: wanted.map((_, at) => best[at]?.client), missing };
  }

  async list(question: ListQuestion): Promise<ClientList> {
    const { answers, missing } = await this.#list(question);
    const allMs = answers.reduce((total, { workMs }) => total + workMs, 0);
    const rows = answers.flatMap(({ rows }) => rows).sort((a, b) => b.workMs - a.workMs);
    const clients = rows.slice(0, question.limit).map((row) => ({
      ...row,
      workMs: Math.round(row.workMs),
      heldMs: Math.round(row.heldMs),
      share: allMs > 0 ? Number((row.workMs / allMs).toFixed(4)) : 0,
    }));
    return { total: answers.reduce((total, list) => total + list.total, 0), clients, missing };
  }

  /** Call it once a second. */
  tick(): readonly Alarm[] {
    if (++this.#ticks % SAMPLE_TICKS === 0) {
      this.#slicer.run(this.#activity.sample([...this.#clients.all()]), () => {
        const nowMs = this.#clock.monotonicMs();
        this.#held.endInterval(nowMs - this.#sampledMs);
        this.#sampledMs = nowMs;
      });
    }
    if (this.#ticks % SWEEP_TICKS === 0 && !this.#isSweeping) {
      this.#isSweeping = true;
      this.#slicer.run(this.#sweep(), () => {
        this.#isSweeping = false;
      });
    }
    return this.#held.alarms;
  }

  metrics(): Metric[] {
    const seconds = (name: string, help: string, field: 'workMs' | 'heldMs'): Metric =>
      scrapedNumbers('counter', name, help, 'protocol', () =>
        [...this.#totals].map(([protocol, totals]) => [protocol, totals[field] / 1000]),
      );
    return [
      seconds('lockstep_client_work_seconds_total', "Time spent on clients' requests.", 'workMs'),
      seconds(
        'lockstep_client_held_seconds_total',
        'Time for which the scheduler held connections back, summed over connections.',
        'heldMs',
      ),
    ];
  }

  close(): void {
    this.#stopObserving();
    this.calls.close();
  }

  *#sweep(): Sliced<void> {
    yield* this.#authors.sweep();
    for (const source of this.#own.sources) yield* source.sweepAuthors(this.#replica.state.time);
  }
}

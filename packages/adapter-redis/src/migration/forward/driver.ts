// The leader's part of a cut-over. See docs/decisions/0021-redis-cut-over.md.
import { setTimeout as sleep } from 'node:timers/promises';
import type { Replica } from '@lockstep/replica';
import { hasStarted } from '@lockstep/state-machine';
import type { AttemptStep } from '../../procedures/forwarding.ts';
import {
  accessKeyspace,
  accessOf,
  type CutOverPlan,
  type Forwarding,
  forwardingOf,
  isActive,
} from '../../state/forwarding.ts';
import type { Login } from '../import/source.ts';
import { copyInto } from './copy.ts';
import { confirmFence, fence, type Open, openerOf, tryRewrites, unfence } from './fence.ts';
import { lossesAt } from './losses.ts';
import { Connector, causeOf, within } from './old-server.ts';
import { ForwardingRefusal, refuseRisks, takeStep } from './steps.ts';
import { survey } from './survey.ts';

const UNDO_MS_MAX = 2000;
const UNDO_AGAIN_MS = 2000;
/** Behind a complete fence, slow members get this share of the timeout. */
const DRAIN_SHARE = 1 / 5;
const POLL_MS = 2;
const FAILURE_LENGTH_MAX = 1000;

export class Driver {
  readonly #replica: Replica;
  readonly #login: () => Login | undefined;
  #running: { readonly attempt: number; readonly controller: AbortController } | undefined;
  #undoAgainAtMs = 0;
  /** What the cut-over waits for, to explain a timeout. */
  #doing = '';

  constructor(replica: Replica, login: () => Login | undefined) {
    this.#replica = replica;
    this.#login = login;
  }

  /** Call it when the record or the leader changes, and regularly. */
  look(): void {
    const { state } = this.#replica;
    const record = forwardingOf(state);
    if (this.#running !== undefined && this.#running.attempt !== record?.attempt) this.close();
    if (record === undefined || !isActive(record) || this.#running !== undefined) return;
    const isOwed = accessOf(state).fenced.length > 0 && performance.now() >= this.#undoAgainAtMs;
    if (record.phase === 'forwarding' && !isOwed) return;
    if (this.#replica.status().role !== 'leader') return;
    const controller = new AbortController();
    this.#running = { attempt: record.attempt, controller };
    const work = record.cutOver ? this.#cutOver(record, controller) : this.#undo(record);
    void work.then(
      () => {
        this.#running = undefined;
        this.look();
      },
      // A step was not applied. The next regular look starts from what the record then says.
      () => {
        this.#running = undefined;
      },
    );
  }

  close(): void {
    this.#running?.controller.abort(new ForwardingRefusal('the leader has stopped'));
  }

  #step({ attempt }: Forwarding, step: AttemptStep): Promise<void> {
    return takeStep(this.#replica, { ...step, attempt });
  }

  async #cutOver(record: Forwarding, controller: AbortController): Promise<void> {
    const { plan, isClaimed } = record.cutOver!;
    try {
      if (isClaimed) throw new ForwardingRefusal('the leader has changed');
      if (this.#replica.state.size(accessKeyspace) === 0) {
        throw new ForwardingRefusal('the cluster was restored from a backup');
      }
      await within(plan.timeoutMs, (signal) => this.#switch(record, plan, signal), controller);
    } catch (error) {
      const isExplained = error instanceof ForwardingRefusal;
      const cause = causeOf(error).replace(
        /^no answer in (\d+ ms)$/,
        'the --timeout of $1 ran out',
      );
      const failure = isExplained ? cause : `${cause} while ${this.#doing}`;
      await this.#step(record, { kind: 'undo', failure: failure.slice(0, FAILURE_LENGTH_MAX) });
    }
  }

  async #switch(record: Forwarding, plan: CutOverPlan, signal: AbortSignal): Promise<void> {
    const replica = this.#replica;
    const drainUntilMs = performance.now() + DRAIN_SHARE * plan.timeoutMs;
    this.#doing = 'checking the old server';
    await this.#step(record, { kind: 'claim' });
    const { secrets, fenced } = accessOf(replica.state);
    const connector = new Connector(record.server, secrets);
    const open = await this.#opener(record, connector, signal);
    const surveyed = await survey(connector, open, fenced, plan);
    refuseRisks(surveyed.risks, plan);
    const found = await tryRewrites(surveyed, plan);
    const { master, servers, risks } = found;
    const listed = servers.map(({ host, port, former }) => ({ host, port, former }));
    await this.#step(record, { kind: 'fence', servers: listed });
    await this.#drain(risks.length > 0 ? undefined : drainUntilMs, signal);
    this.#doing = 'making the old server refuse writes';
    await fence(found);
    this.#doing = 'copying the keys';
    const counts = await copyInto(replica, record.attempt, master.client, plan);
    const { notifyFlags, risks: losses } = await lossesAt(replica.state, master);
    refuseRisks(losses, plan);
    await confirmFence(found);
    this.#doing = 'committing the switch';
    const result = { attempt: record.attempt, ...counts, risks };
    await this.#step(record, { kind: 'switch', result, notifyFlags });
  }

  /** Without `untilMs`, every member must confirm. */
  async #drain(untilMs: number | undefined, signal: AbortSignal): Promise<void> {
    const replica = this.#replica;
    const isConnected = (id: number): boolean =>
      id === replica.member || replica.status().peers.some((one) => one.id === id && one.connected);
    while (untilMs === undefined || performance.now() < untilMs) {
      const held = forwardingOf(replica.state)?.cutOver?.held ?? [];
      const missing = replica.state
        .members()
        .filter((one) => hasStarted(one) && !held.includes(one.id))
        .filter(({ id }) => untilMs === undefined || isConnected(id));
      if (missing.length === 0) return;
      const names = missing.map(({ name }) => name).join(', ');
      this.#doing = `waiting until ${names} holds its requests`;
      await sleep(POLL_MS, undefined, { signal });
    }
  }

  /** The login may still be on its way from another member. */
  async #opener(record: Forwarding, connector: Connector, signal: AbortSignal): Promise<Open> {
    while (this.#login() === undefined) await sleep(POLL_MS, undefined, { signal });
    return openerOf(this.#replica, connector, this.#login()!, record.attempt, signal);
  }

  /** Clients go on after the first try. Servers that it missed are tried again. */
  async #undo(record: Forwarding): Promise<void> {
    const { secrets, fenced } = accessOf(this.#replica.state);
    const connector = new Connector(record.server, secrets);
    const outcomes = await Promise.allSettled(
      fenced.map((server) =>
        within(UNDO_MS_MAX, async (signal) =>
          unfence(await this.#opener(record, connector, signal), server),
        ),
      ),
    );
    this.#undoAgainAtMs = performance.now() + UNDO_AGAIN_MS;
    const servers = fenced.filter((_, at) => outcomes[at]!.status === 'fulfilled');
    if (servers.length === 0 && record.phase === 'forwarding') return;
    await this.#step(record, { kind: 'restored', servers });
  }
}

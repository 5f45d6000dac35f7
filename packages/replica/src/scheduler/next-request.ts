// Decides whether a flow's next request goes ahead, by the first row that fits. Decision 17 has the
// promises that follow.
//
// | The request                                  | It                                       |
// | -------------------------------------------- | ---------------------------------------- |
// | belongs to its flow's short pipeline or turn | goes ahead                               |
// | finds room, and nobody waits                 | goes ahead (resource.ts)                 |
// | finds room, is cheap, and is owed its share  | goes ahead (resource.ts)                 |
// | is any other                                 | waits in its lanes for a turn (lanes.ts) |
//
// Its `Demand` says which budget must have room. A long request needs spacing.ts to have room.
import type { Account } from './account.ts';
import type { Budget } from './budget.ts';
import { CostClass } from './cost-classes.ts';
import { Demand, NO_DATA } from './demand.ts';
import type { FlowScheduler } from './flow-scheduler.ts';
import type { Lane } from './lanes.ts';
import type { Resource } from './resource.ts';
import { QUANTUM_MS } from './share.ts';

/** A short pipeline has at most this many commands after its first. */
const FOLLOWERS_MAX = 15;
const TURN_MS_MIN = QUANTUM_MS / 16;

/** A request that has to wait. */
export interface Awaited {
  readonly resource: Resource;
  readonly demand: Demand;
}

/** What a flow may do once a lane has served it: its request, and more of at most that size. */
interface Turn {
  readonly resource: Resource;
  readonly lane: Lane;
  readonly budget: Budget;
  readonly sizeMs: number;
  /** The kind that it waited with, until that request is admitted. */
  first: string | undefined;
  stepsMs: number;
  commandsMs: number;
}

/** What one flow has in flight, and what it may start without queueing. */
export class Admission {
  readonly client: Account;
  /** The demand of each step, until the step names a kind of its own. */
  readonly plainStep = new Demand(new CostClass(), NO_DATA, 0, 0);
  /** The demand of the step that is running, or that ran last. */
  step = this.plainStep;
  awaited: Awaited | undefined;
  turn: Turn | undefined;
  /** Its commands that are not yet applied, and their expected cost. */
  inFlight = 0;
  inFlightMs = 0;
  readonly #scheduler: FlowScheduler;
  /** The first command of the short pipeline in flight. Its end may come in a later read. */
  #leader: Demand | undefined;
  #followers = 0;
  #followersMs = 0;

  constructor(client: Account, scheduler: FlowScheduler) {
    this.client = client;
    this.#scheduler = scheduler;
    // So a storm of new connections queues behind the quiet ones that were there before.
    this.plainStep.kind.add(TURN_MS_MIN);
  }

  /** False if the request has to wait. `awaited` then says for what. */
  admit(resource: Resource, demand: Demand): boolean {
    if (!this.#scheduler.isFair) return true;
    const admitted =
      this.#inShortPipeline(resource, demand) ??
      this.#inTurn(resource, demand) ??
      resource.admitAtOnce(demand, this.client.group);
    if (admitted === undefined) this.awaited = { resource, demand };
    return admitted !== undefined;
  }

  beginPipeline(first: Demand): void {
    this.#leader = first;
    this.#followers = FOLLOWERS_MAX;
    this.#followersMs = 2 * QUANTUM_MS;
  }

  endPipeline(): void {
    this.#leader = undefined;
  }

  /** A lane serves the awaited request. */
  beginTurn(lane: Lane): void {
    const { resource, demand } = this.awaited!;
    const { sizeMs, kind } = demand;
    const budget = resource.budgetFor(demand);
    const ms = Math.min(QUANTUM_MS, Math.max(TURN_MS_MIN, sizeMs));
    this.turn = { resource, lane, budget, sizeMs, first: kind.name, stepsMs: ms, commandsMs: ms };
  }

  #inShortPipeline(resource: Resource, demand: Demand): Demand | undefined {
    const leader = this.#leader;
    if (leader === undefined) return undefined;
    const { loop, log } = this.#scheduler;
    if (demand === this.plainStep && this.#followers-- > 0)
      return demand.admit(loop.cheap, this.step.lane);
    if (resource !== log || this.#followers < 0) return undefined;
    this.#followersMs -= demand.expectedMs;
    return this.#followersMs >= 0 ? demand.admit(leader.budget, leader.lane) : undefined;
  }

  #inTurn(resource: Resource, demand: Demand): Demand | undefined {
    const { turn } = this;
    if (turn === undefined) return undefined;
    const isOwn = resource === turn.resource;
    if (isOwn && turn.first === demand.kind.name) turn.first = undefined;
    else if (demand === this.plainStep) {
      // A turn of any resource includes the steps that parse and submit its requests.
      if (turn.stepsMs <= 0) return undefined;
    } else {
      const { loop, log } = this.#scheduler;
      const leftMs = resource === loop ? turn.stepsMs : resource === log ? turn.commandsMs : 0;
      if (!isOwn || leftMs <= 0 || demand.expectedMs > turn.sizeMs) return undefined;
    }
    return demand.admit(isOwn ? turn.budget : undefined, turn.lane);
  }
}

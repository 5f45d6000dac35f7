// Runs one plan: starts its nodes and drivers, injects its faults, and has the checker judge what
// the clients saw. README.md describes what a run keeps.
import { setMaxListeners } from 'node:events';
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as checker from '../../tools/checker/src/index.ts';
import { Clients } from '../interop/drivers/libraries.ts';
import { SERVER } from '../support/cluster.ts';
import { FaultyCluster } from '../support/faulty-cluster.ts';
import { previousBuild, RELEASES } from '../support/previous-build.ts';
import { setOption } from '../support/set-option.ts';
import { pass } from '../support/until.ts';
import { SlowDisks, SmallDisks } from './disks.ts';
import { FAULTS, type Fault, type Repair, type Scene } from './faults.ts';
import type { Nodes } from './nodes.ts';
import { OriginalNodes } from './original-nodes.ts';
import { ORIGINALS } from './originals.ts';
import { type Plan, type Strike, strikesOf } from './plan.ts';
import { Random } from './random.ts';

const LOG_CHARACTERS_MAX = 4_000_000;

function disksOf({ faults, companions = [] }: Plan): 'slow' | 'small' | undefined {
  const names = [...faults, ...companions].map(([fault]) => fault);
  if (names.includes('full disk')) return 'small';
  return names.some((name) => name.endsWith('disk')) ? 'slow' : undefined;
}

/** Why this machine cannot inject the plan's faults, or undefined. */
export function missingFor(plan: Plan): string | undefined {
  const disks = disksOf(plan);
  return disks && (disks === 'small' ? SmallDisks : SlowDisks).missing();
}

export function mainOf(server = 'lockstep'): string {
  if (server === 'lockstep') return SERVER;
  const release = RELEASES.find(({ version }) => version === server);
  const known = `lockstep, ${[...ORIGINALS.keys()].join(', ')} or a release's version`;
  if (release === undefined) throw new Error(`no server is named '${server}'; use ${known}`);
  const { main, missing } = previousBuild(release);
  if (missing !== undefined) throw new Error(missing);
  return main;
}

export class Supervisor implements Scene {
  readonly plan: Plan;
  readonly seed: number;
  readonly directory: string;
  /** For the faults' details. Each client has numbers of its own. */
  readonly random: Random;
  readonly strikes: readonly Strike[];
  readonly clients: Clients;
  readonly recorder: checker.Recorder;
  readonly holds = new checker.Holds();
  /** What the checker cannot see in the history, such as a hang. */
  readonly violations: string[] = [];
  /** Stops what a workload has started. The last addition goes first. */
  readonly cleanUp = new AsyncDisposableStack();
  /** A workload may replace it. */
  restarting: Scene['restarting'] = (_, restart) => restart();
  readonly #end = new AbortController();
  /** Aborts when the workload is over. */
  readonly signal = this.#end.signal;
  readonly #running = new Map<Nodes, string>();
  readonly #startMs = performance.now();
  #clusters = 0;
  #hasReturned = false;

  private constructor(name: string, plan: Plan, seed: number, directory: string) {
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, 'timeline.log'), '');
    writeFileSync(join(directory, 'seed'), `${seed}\n`);
    setMaxListeners(0, this.signal);
    this.plan = plan;
    this.seed = seed;
    this.directory = directory;
    this.random = new Random(seed, 'details');
    const strikes = strikesOf(plan.faults, new Random(seed, 'faults'), plan.isShuffled);
    this.strikes = [...strikes.take(Math.ceil(plan.size))];
    this.recorder = new checker.Recorder(join(directory, 'history.ndjson'), name, String(seed));
    this.clients = new Clients(this.signal, plan.workers ?? [], plan.limits, (library, line) =>
      this.note(line, `client-${library}`),
    );
  }

  /** Returns why the plan has failed, as lines. There are none if it has passed. */
  static async run(name: string, plan: Plan, seed: number, directory: string): Promise<string[]> {
    const supervisor = new Supervisor(name, plan, seed, directory);
    supervisor.log(`${name}, seed ${seed}, size ${plan.size}, on ${plan.server ?? 'lockstep'}`);
    const violations = await supervisor.#play();
    supervisor.#hasReturned = true;
    if (plan.finds === undefined) return violations;
    const missed = plan.finds.filter((pattern) => !violations.some((line) => pattern.test(line)));
    return missed.map((pattern) => `the plan has not found ${pattern}`);
  }

  /** Adds a line to the timeline, or to another log. */
  note(text: string, file = 'timeline'): void {
    // A driver's last lines can come after the caller has removed the directory.
    if (this.#hasReturned) return;
    appendFileSync(join(this.directory, `${file}.log`), `${new Date().toISOString()} ${text}\n`);
  }

  /** Also prints the line. */
  log(text: string): void {
    this.note(text);
    console.log(`${((performance.now() - this.#startMs) / 1000).toFixed(1)} s: ${text}`);
  }

  violated(text: string): void {
    this.violations.push(text);
    this.log(`VIOLATION ${text}`);
  }

  /** Starts three nodes of the plan's server. */
  async start(): Promise<Nodes> {
    const { server = 'lockstep', env = {}, options = {} } = this.plan;
    const original = ORIGINALS.get(server);
    if (original !== undefined) return this.adopt(await OriginalNodes.start(await original()));
    const settings = { main: mainOf(server), env, disks: disksOf(this.plan) };
    const nodes = this.adopt(await FaultyCluster.start(settings));
    for (const [name, value] of Object.entries(options))
      await setOption(nodes.cluster, name, value);
    return nodes;
  }

  /** The supervisor checks and stops these nodes at the end, unless `finish` has done so. */
  adopt<T extends Nodes>(nodes: T): T {
    for (const member of nodes.cluster?.members ?? []) member.outputMax = LOG_CHARACTERS_MAX;
    this.#running.set(nodes, this.#clusters++ === 0 ? '' : `cluster${this.#clusters}-`);
    return nodes;
  }

  /** Shares the items among as many workers as the plan has clusters. */
  async inParallel<T>(items: readonly T[], work: (queue: Iterable<T>) => Promise<void>) {
    const queue = items.values();
    const length = Math.min(this.plan.clusters ?? 1, items.length);
    const ends = await Promise.allSettled(Array.from({ length }, () => work(queue)));
    for (const end of ends) if (end.status === 'rejected') throw end.reason;
  }

  /** Injects a fault into these nodes at once. Returns what ends it. */
  async inject(nodes: Nodes, fault: Fault, victims: readonly number[]): Promise<Repair> {
    this.log(`${this.#running.get(nodes)}${victims.map((node) => `n${node + 1}`)}: ${fault}`);
    const repairs = await Promise.all(victims.map((node) => FAULTS[fault](nodes, node, this)));
    return () => Promise.all(repairs.map((repair) => repair?.()));
  }

  /** Injects the fault, calls `meanwhile`, and repairs the fault after its time. */
  async strike(nodes: Nodes, { fault, victims, ms }: Strike, meanwhile?: () => void) {
    // While another fault holds up the election, any node stands in for the leader.
    const leader = await nodes.leader(5000).catch(() => 0);
    const hit = victims.map((offset) => (leader + offset) % 3);
    const repair = await this.inject(nodes, fault, hit);
    meanwhile?.();
    await pass(ms);
    await repair();
    for (const node of hit) await nodes.serves(node);
    this.note(`${fault} of ${ms} ms is over`);
  }

  /** All of the plan's strikes with a rest before each, and its companions beside them. */
  async strikeAll(nodes: Nodes): Promise<void> {
    let isOver = false;
    const inTurn = async (strikes: Iterable<Strike>, random: Random): Promise<void> => {
      try {
        for (const strike of strikes) {
          await pass(random.between(500, 2000));
          if (isOver) return;
          await this.strike(nodes, strike);
        }
      } finally {
        isOver = true;
      }
    };
    const { companions } = this.plan;
    const random = new Random(this.seed, 'companions');
    await Promise.all([
      inTurn(this.strikes, new Random(this.seed, 'rests')),
      companions && inTurn(strikesOf(companions, random, true), random),
    ]);
    await nodes.heal();
  }

  /** No member may have stopped by itself, and all must have the same state. */
  async finish(nodes: Nodes): Promise<void> {
    await nodes.heal();
    for (const { name, failures } of nodes.cluster?.members ?? []) {
      if (failures > 0) this.violated(`${name} has stopped by itself`);
    }
    const hashes = new Set(await nodes.cluster?.stateHashes(120_000));
    if (hashes.size > 1) this.violated(`the states differ: ${[...hashes].join(' ')}`);
    await this.#stop(nodes);
  }

  async #stop(nodes: Nodes): Promise<void> {
    for (const [node, text] of nodes.logs().entries()) {
      writeFileSync(join(this.directory, `${this.#running.get(nodes)}n${node + 1}.log`), text);
    }
    this.#running.delete(nodes);
    await nodes.stop();
  }

  async #play(): Promise<string[]> {
    try {
      await this.plan.workload(this).finally(() => this.#end.abort());
      for (const nodes of this.#running.keys()) await this.finish(nodes);
    } catch (error) {
      this.violated(`the run has stopped: ${(error as Error).stack}`);
    } finally {
      await this.cleanUp.disposeAsync();
      for (const nodes of this.#running.keys()) await this.#stop(nodes);
    }
    for (const hold of this.holds.operations()) this.recorder.record(hold);
    this.recorder.close();
    const { operations } = checker.readHistory(this.recorder.path);
    const verdicts = checker.checkHistory(operations).filter(({ judged }) => judged > 0);
    if (operations.length > 0) this.log(checker.summarize(operations));
    for (const line of verdicts.flatMap(checker.tell)) this.log(line);
    const found = verdicts.flatMap(({ violations }) => violations.map(({ why }) => why));
    return [...this.violations, ...found];
  }
}

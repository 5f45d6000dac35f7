// Finds work in this process that waits for its own lock, directly or through other work. Nothing
// shows whether work awaits a call that it has started, so a cycle is reported and not broken.
import { AsyncLocalStorage } from 'node:async_hooks';
import { clock } from '../async/clock.ts';
import type { Cleanup } from '../async/wait.ts';
import { RefusedError } from '../errors.ts';
import type { Claim } from './claim.ts';

const CHECK_MS = 1000;
const STEPS_SHOWN = 8;

interface Wait {
  readonly lock: string;
  readonly name: string;
  readonly permits: number | undefined;
  /** The holds in whose work the wait was started. */
  readonly scopes: readonly Scope[];
  readonly since: number;
  isReported: boolean;
}

/** For each lock, its holders that have started a wait, with one such wait. */
type Holders = Map<string, Map<Scope, Wait>>;

const enclosing = new AsyncLocalStorage<readonly Scope[]>();
const waits = new Set<Wait>();
let checks: NodeJS.Timeout | undefined;

const lockOf = (cluster: string, name: string): string => `${cluster} ${name}`;
const heldNow = (scopes: readonly Scope[] = []): Scope[] => scopes.filter((one) => one.isHeld());

/** A hold whose work is running. */
export class Scope {
  readonly cluster: string;
  readonly claim: Claim;
  readonly isHeld: () => boolean;

  constructor(cluster: string, claim: Claim, isHeld: () => boolean) {
    this.cluster = cluster;
    this.claim = claim;
    this.isHeld = isHeld;
  }

  run<T>(work: () => T): T {
    return enclosing.run([...heldNow(enclosing.getStore()), this], work);
  }
}

/** A job's work did not take that lock itself, so its author may not know that it is held. */
export function refuseLockOfRun(cluster: string, { names }: Claim): void {
  for (const scope of enclosing.getStore() ?? []) {
    const name = scope.claim.names[0]!;
    if (!scope.claim.isRun || scope.cluster !== cluster) continue;
    if (!names.includes(name) || !scope.isHeld()) continue;
    throw new RefusedError(
      `This run of the job ${JSON.stringify(name)} already holds that lock. ` +
        "Use the work's hold, or another name.",
    );
  }
}

export function noteWait(cluster: string, { permits }: Claim, name: string): Cleanup {
  const scopes = heldNow(enclosing.getStore());
  if (scopes.length === 0) return () => undefined;
  const lock = lockOf(cluster, name);
  const wait = { lock, name, permits, scopes, since: clock.now(), isReported: false };
  waits.add(wait);
  checks ??= clock.setInterval(check, CHECK_MS).unref();
  return () => waits.delete(wait);
}

function holdersOf(stuck: readonly Wait[]): Holders {
  const holders: Holders = new Map();
  for (const wait of stuck) {
    for (const scope of heldNow(wait.scopes)) {
      for (const name of scope.claim.names) {
        const lock = lockOf(scope.cluster, name);
        holders.set(lock, (holders.get(lock) ?? new Map()).set(scope, wait));
      }
    }
  }
  return holders;
}

/** A semaphore's waiter is stuck only if the holders of all permits are. */
function isStuck({ lock, permits = 1 }: Wait, holders: Holders): boolean {
  const waiting = holders.get(lock);
  const [first] = waiting?.keys() ?? [];
  return first !== undefined && (first.claim.permits === undefined || waiting!.size >= permits);
}

function check(): void {
  if (waits.size === 0) {
    clock.clearInterval(checks);
    checks = undefined;
  }
  let stuck = [...waits].filter(({ since }) => clock.now() - since >= CHECK_MS);
  let holders: Holders = new Map();
  for (let before = -1; before !== stuck.length;) {
    before = stuck.length;
    holders = holdersOf(stuck);
    stuck = stuck.filter((wait) => isStuck(wait, holders));
  }
  for (let wait of stuck) {
    const path: Wait[] = [];
    for (; !wait.isReported; wait = holders.get(wait.lock)!.values().next().value!) {
      wait.isReported = true;
      path.push(wait);
    }
    if (path.includes(wait)) report(path.slice(path.indexOf(wait)));
  }
}

function report(cycle: readonly Wait[]): void {
  const names = cycle.map(({ name }) => JSON.stringify(name));
  const steps = names.map((name, at) => `work under ${names.at(at - 1)} waits for ${name}`);
  if (steps.length > STEPS_SHOWN) steps.splice(STEPS_SHOWN, Infinity, 'and more');
  process.emitWarning(`Probable deadlock: ${steps.join('; ')}.`, {
    code: 'LOCKSTEP_DEADLOCK',
    detail:
      'Locks are not re-entrant. Take them together with withLocks, or set the option wait. ' +
      'If the work does not await the inner call, there is no deadlock.',
  });
}

// Takes all libraries through one state at the same time, on a new deployment.
import { setMaxListeners } from 'node:events';
import { pass } from '../../support/until.ts';
import type { Drivers } from '../drivers/driver.ts';
import type { Deployment } from './deployments.ts';
import type { Library } from './libraries.ts';
import { Program } from './program.ts';
import type { State } from './states.ts';

const START_MS = 180_000;
const STATE_MS = 24_000;
/** A program has moved if it works in this last part of the state. */
const END_MS = 5000;
/** Outlasts Lettuce's longest wait between two attempts to connect. */
const PATIENCE_MS = 45_000;

export interface Outcome {
  readonly program: string;
  /** `stays`: it works again only after the fault, although a majority was there. */
  readonly verdict: 'recovers' | 'stays' | 'needs restart' | 'never works';
  /** Without a majority, it counts from the first write that succeeds again. */
  readonly stallMs: number;
  readonly errors: readonly string[];
  /** Whether a second copy, which starts in the fault, works as soon as it could. */
  readonly startsInFault: boolean;
}

export async function playRound(
  deployment: Deployment,
  state: State,
  libraries: readonly Library[],
  drivers: Drivers,
): Promise<Outcome[]> {
  const ending = new AbortController();
  setMaxListeners(100, ending.signal);
  const startAll = (replicaPort?: number): Program[] =>
    libraries.flatMap((library) =>
      library.ways.map((way) => {
        const ports = deployment.ports[way === 'cluster' ? way : 'sentinel'];
        const nodes = ports.map((_, at) => (state.firstNode + at) % ports.length);
        const omitted = library.drawsSentinel && way === 'replica' ? state.frozenNode : undefined;
        const addresses = nodes
          .filter((node) => node !== omitted)
          .map((node) => `127.0.0.1:${ports[node]}`);
        const program = new Program(library, way);
        void program.run(
          drivers.shared(library.command).attach(),
          addresses,
          ending.signal,
          replicaPort,
        );
        return program;
      }),
    );
  try {
    const early = startAll(deployment.replicaPort);
    // Readers get less time, because they never start where no replica is named.
    await awaitSteps(
      early.filter(({ way }) => way !== 'replica'),
      START_MS,
    );
    await awaitSteps(early, END_MS);
    for (const program of early) if (program.hasWorked(0)) program.errors.length = 0;
    const fromMs = performance.now();
    await state.enter(deployment);
    await pass(STATE_MS / 3);
    // The second copies' start slows the drivers down, so later stalls do not count.
    const quietMs = performance.now();
    await pass(1000);
    const late = startAll();
    await pass((2 * STATE_MS) / 3);
    const toMs = performance.now();
    await deployment.heal();
    const healedMs = performance.now();
    await awaitSteps(early.flatMap((one, i) => (one.hasWorked(0) ? [one, late[i]!] : [])));

    const writesMs = early.flatMap(({ way, stepsMs }) => (way === 'replica' ? [] : stepsMs));
    const backMs = Math.min(...writesMs.filter((ms) => ms > toMs));
    const verdictOf = (program: Program): Outcome['verdict'] => {
      if (!program.hasWorked(0)) return 'never works';
      if (!program.hasWorked(healedMs)) return 'needs restart';
      return state.hasMajority && !program.hasWorked(toMs - END_MS, toMs) ? 'stays' : 'recovers';
    };
    return early.map((program, i) => ({
      program: program.name,
      verdict: verdictOf(program),
      stallMs: state.hasMajority ? program.stallMs(fromMs, quietMs) : program.stallMs(backMs),
      errors: [...program.errors],
      startsInFault: verdictOf(late[i]!) === 'recovers',
    }));
  } finally {
    ending.abort();
    await deployment.stop();
  }
}

/** Waits for a further step of each program. The verdicts report those that take none. */
async function awaitSteps(programs: readonly Program[], limitMs = PATIENCE_MS): Promise<void> {
  const fromMs = performance.now();
  while (performance.now() < fromMs + limitMs) {
    if (programs.every((program) => program.hasWorked(fromMs))) return;
    await pass(200);
  }
}

import { constants } from 'node:os';
import { fileURLToPath } from 'node:url';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { wouldExecveCloseFiles } from '../inherited-descriptors.ts';
import { allocatorVariables, largerHeapBytes, MIB, readMemoryFacts } from './memory-size.ts';
import { restrictUmask } from './umask.ts';

/** The exit code of any fatal error in a member. */
const EXIT_FATAL = 70;

/**
 * Runs the program `main` with a heap that fits the machine. V8 fixes a heap's limit when it
 * creates the heap, so a larger one takes a new Node: by `execve`, or in a worker thread on
 * Windows and where `execve` would close an inherited descriptor. Either way the process and its id
 * stay the same. A small member also uses `execve` to set up its allocator.
 */
export async function launchMember(main: URL): Promise<void> {
  const facts = readMemoryFacts();
  // An IPC channel would survive neither `execve` nor the move to a worker.
  const mayMove = process.send === undefined;
  const bytes = mayMove ? largerHeapBytes(facts) : undefined;
  const mebibytes = bytes && Math.floor(bytes / MIB);
  const allocator = mayMove ? allocatorVariables(facts, process.env) : undefined;
  if ((mebibytes || allocator) && process.platform !== 'win32' && !wouldExecveCloseFiles()) {
    const { execPath, execArgv, argv, env } = process;
    const heap = mebibytes ? [`--max-old-space-size=${mebibytes}`] : [];
    const words = [execPath, ...heap, ...execArgv, ...argv.slice(1)];
    process.execve!(execPath, words, { ...env, ...allocator });
  }
  if (mebibytes) runInWorker(main, mebibytes);
  else await import(main.href);
}

function runInWorker(main: URL, maxOldGenerationSizeMb: number): void {
  const worker = new Worker(fileURLToPath(import.meta.url), {
    argv: process.argv.slice(2),
    workerData: { lockstepMain: main.href, umask: restrictUmask() },
    resourceLimits: { maxOldGenerationSizeMb },
  });
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
  worker.on('message', (signal: NodeJS.Signals) => {
    if (process.listenerCount(signal) === 0) process.on(signal, () => worker.postMessage(signal));
  });
  let hasFailed = false;
  worker.on('error', (error: Error) => {
    hasFailed = true;
    console.error(`lockstep: stopped: ${error.stack ?? error.message}`);
  });
  worker.on('exit', (code) => process.exit(hasFailed ? EXIT_FATAL : code));
}

/** Only the main thread receives signals: the worker asks it for those that it listens to. */
function receiveSignals(port: NonNullable<typeof parentPort>): void {
  process.on('newListener', (event: string | symbol) => {
    if (event in constants.signals) port.postMessage(event);
  });
  port.on('message', (signal: NodeJS.Signals) => process.emit(signal, signal));
  port.unref();
}

if (!isMainThread && parentPort !== null && workerData?.lockstepMain !== undefined) {
  receiveSignals(parentPort);
  await import(workerData.lockstepMain);
}

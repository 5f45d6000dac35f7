import type { Logger } from 'pino';
import { awaitClients, type Work } from './drain.ts';
import { onStop } from './signals.ts';

export interface Closable {
  close(done: () => void): void;
}

export interface Server extends Closable {
  /** Accepts nothing new and answers requests in flight. A blocked client can delay `done`. */
  drain?(done: () => void): void;
  /** During a drain: it expects requests or replies that the member cannot see yet. */
  isBusy?(): boolean;
  /** Called first in a shutdown, so that readiness probes fail while requests are still served. */
  markStopping?(): void;
}

export interface Stoppable {
  readonly servers: readonly Server[];
  /**
   * Those of `servers` whose clients are sent to the leader, as in Redis Sentinel. They serve until
   * leadership has moved, because the other members would send the clients back.
   */
  readonly leaderServers: readonly Server[];
  /** Background work, stopped before the replica. */
  readonly duties: readonly Closable[];
  readonly replica: Closable & { handOver(done: () => void): void };
  readonly work: Work;
  /** Sends a large number of clients to other members, gradually and within a time limit. */
  dismissCrowd(done: () => void): void;
  /** Unlocks the data directory. */
  release(): Promise<void>;
}

const SHUTDOWN_MS_MAX = 5000;

/**
 * Orderly shutdown. Leadership is transferred, so that other members' clients do not wait for an
 * election timeout. Meanwhile a crowd is dismissed and the ports drain. Then the ports and the
 * replica close, and the directory is unlocked. A second signal of the same kind exits at once.
 */
export function stopOnSignal(parts: Stoppable, log: Logger): void {
  let first: string | undefined;
  const stop = (signal: string): void => {
    // Ctrl-C under a supervisor sends SIGINT from the terminal and SIGTERM from the supervisor.
    // That is one request to stop. Only the same signal twice forces an exit.
    if (first === signal) process.exit(1);
    if (first !== undefined) return;
    first = signal;
    log.info(`${signal}: stopping`);
    const giveUp = (): void => {
      log.warn(
        `Shutdown took more than ${SHUTDOWN_MS_MAX} ms. Exiting; the next start replays the log.`,
      );
      // An ordinary exit waits for file calls, also for those that never return.
      if (process.getActiveResourcesInfo().some((kind) => kind.startsWith('FSReq'))) {
        log.error('The disk of the data directory does not answer. Exiting with SIGKILL.');
        process.kill(process.pid, 'SIGKILL');
      }
      process.exit(1);
    };
    void shutDown(parts, giveUp).then(() => process.exit(0));
  };
  onStop(stop);
}

export async function shutDown(parts: Stoppable, giveUp: () => void): Promise<void> {
  const { servers, leaderServers, duties, replica, release } = parts;
  for (const server of servers) server.markStopping?.();
  const handedOver = new Promise<void>((done) => replica.handOver(done));
  // The dismissal has a limit of its own.
  await new Promise<void>((done) => parts.dismissCrowd(done));
  const limit = setTimeout(giveUp, SHUTDOWN_MS_MAX).unref();
  const drained = servers.map((server) =>
    leaderServers.includes(server) ? handedOver.then(() => drain(server)) : drain(server),
  );
  await handedOver;
  // A member that commits slowly also needs longer for its last checkpoint.
  if (await awaitClients(Promise.all(drained), parts.work)) limit.refresh();
  for (const part of [...servers, ...duties, replica]) {
    await new Promise<void>((done) => part.close(done));
  }
  await release();
  clearTimeout(limit);
}

const drain = (server: Server): Promise<void> =>
  new Promise((done) => {
    if (server.drain === undefined) done();
    else server.drain(done);
  });

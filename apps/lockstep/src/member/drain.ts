// How long a stopping member waits for its clients. Its ports are closed meanwhile, so the wait is
// part of the time for which it is away. Watches, blocked clients and idle pools never close by
// themselves, so the wait also ends when no request makes progress.
import type { Replica } from '@lockstep/replica';

/** Requests that are still in progress are cut off after this long. */
const DRAIN_MS_MAX = 1000;
/** A command that is cut off has an unknown outcome, so it gets as long as clients wait for it. */
const COMMIT_MS_MAX = 3000;
const QUIET_MS = 150;
const COMMIT_LOOK_MS = 20;

/** What a member still does for its clients. */
export interface Work {
  /** Commands are on their way through the log, and a quorum can commit them. */
  isCommitting(): boolean;
  /** Replies wait for their clients to read, or an adapter is giving its clients time. */
  isWaiting(): boolean;
  /** Changes whenever a request makes progress, and while one waits for its turn. */
  progress(): number;
  /** Resolves when the linearizable reads that have begun are answered. */
  readsDone(): Promise<void>;
}

export function workOf(replica: Replica, servers: readonly { isBusy?(): boolean }[]): Work {
  return {
    isCommitting: () => replica.inContact && replica.status().pendingCommands > 0,
    isWaiting: () =>
      servers.some((server) => server.isBusy?.()) ||
      process.getActiveResourcesInfo().some((kind) => kind.endsWith('WriteWrap')),
    progress() {
      let sum = 0;
      for (const client of replica.clients.all())
        sum += client.workMs + client.throttledMs + client.bytesIn + client.bytesOut;
      return sum;
    },
    readsDone: () =>
      new Promise((done) => replica.readIndex({ reached: () => done(), failed: () => done() })),
  };
}

const pause = (ms: number): Promise<void> => new Promise((done) => setTimeout(done, ms).unref());

/** Resolves to false if it gives up on commands. `closed` resolves when no connection is left. */
export async function awaitClients(closed: Promise<unknown>, work: Work): Promise<boolean> {
  let isOver = false;
  async function quiet(): Promise<void> {
    while (!isOver) {
      const before = work.progress();
      await Promise.all([pause(QUIET_MS), work.readsDone()]);
      if (work.progress() === before && !work.isWaiting() && !work.isCommitting()) return;
    }
  }
  let isLate = false;
  void pause(COMMIT_MS_MAX).then(() => {
    isLate = true;
  });
  async function committed(): Promise<void> {
    await pause(DRAIN_MS_MAX);
    while (!isOver && !isLate && work.isCommitting()) await pause(COMMIT_LOOK_MS);
  }
  await Promise.race([closed, quiet(), committed()]);
  isOver = true;
  return !isLate;
}

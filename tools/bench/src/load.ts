import type { Socket } from 'node:net';
import { createHistogram } from 'node:perf_hooks';

/** A closed-loop client: `next` sends a request and calls `done` when the answer arrives. */
export interface LoadClient {
  /** Operations per request. Default: 1. */
  readonly pipelined?: number;
  next(done: (error?: Error) => void): void;
  close(): void;
}

/** Collects the socket's writes until the end of this iteration of the event loop. */
export function corkForIteration(socket: Socket): void {
  if (socket.writableCorked > 0) return;
  socket.cork();
  setImmediate(() => socket.uncork());
}

/** Combines clients into one that asks the members round-robin, so that all are measured. */
export function roundRobin(clients: readonly LoadClient[]): LoadClient {
  let sent = 0;
  return {
    pipelined: clients[0]?.pipelined ?? 1,
    next: (done) => clients[sent++ % clients.length]?.next(done),
    close() {
      for (const client of clients) client.close();
    },
  };
}

export interface LoadResult {
  readonly clients: number;
  readonly operations: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
  readonly errors: number;
  /** Processor time that the servers took for each operation. */
  readonly cpuMicros: number;
}

/**
 * Drives the clients, each with one request in flight, for `warmupMs` and then for `measureMs`.
 * Latencies are recorded in microseconds. `cpuMs`: processor time that the servers have taken.
 */
export function drive(
  clients: readonly LoadClient[],
  warmupMs: number,
  measureMs: number,
  cpuMs: () => number = () => Number.NaN,
): Promise<LoadResult> {
  return new Promise((resolve) => {
    const histogram = createHistogram();
    let errors = 0;
    let operations = 0;
    let measuring = false;
    let running = clients.length;
    let stopping = false;
    let startedAt = 0;
    let stoppedAt = 0;
    let takenMs = 0;
    const finish = (): void => {
      for (const client of clients) client.close();
      const seconds = (stoppedAt - startedAt) / 1000;
      resolve({
        clients: clients.length,
        operations,
        perSecond: operations / seconds,
        p50Ms: histogram.percentile(50) / 1000,
        p99Ms: histogram.percentile(99) / 1000,
        maxMs: histogram.max / 1000,
        errors,
        cpuMicros: (takenMs * 1000) / operations,
      });
    };
    const loop = (client: LoadClient): void => {
      const sentAt = performance.now();
      client.next((error) => {
        if (error !== undefined) errors++;
        else if (measuring) {
          operations += client.pipelined ?? 1;
          histogram.record(Math.max(1, Math.round((performance.now() - sentAt) * 1000)));
        }
        // A client that fails at once must not spin.
        if (stopping) {
          if (--running === 0) finish();
        } else if (error !== undefined) setTimeout(() => loop(client), 10);
        else loop(client);
      });
    };
    for (const client of clients) loop(client);
    setTimeout(() => {
      measuring = true;
      startedAt = performance.now();
      takenMs = -cpuMs();
    }, warmupMs);
    setTimeout(() => {
      measuring = false;
      stopping = true;
      stoppedAt = performance.now();
      takenMs += cpuMs();
    }, warmupMs + measureMs);
  });
}

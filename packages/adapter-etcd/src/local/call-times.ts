import type { Clock } from '@lockstep/model';
import type { Route } from '../wire/route.ts';

/** The upper bounds of etcd's histogram buckets, in seconds. */
export const CALL_SECONDS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, Infinity];

/** How long the calls of one RPC took. */
export class CallTimes {
  /** Calls per bucket, not cumulative. */
  readonly buckets = CALL_SECONDS.map(() => 0);
  sumSeconds = 0;

  observe(seconds: number): void {
    this.buckets[CALL_SECONDS.findIndex((end) => seconds <= end)]! += 1;
    this.sumSeconds += seconds;
  }
}

/** Times a unary route. Streams are not timed, since their clients decide how long they last. */
export function timed(route: Route, clock: Clock, timesOf: Map<string, CallTimes>): Route {
  if (route.kind !== 'unary') return route;
  const times = new CallTimes();
  timesOf.set(route.rpc.path, times);
  return {
    ...route,
    handler: (request, call, done) => {
      const started = clock.monotonicMs();
      route.handler(request, call, (error, response) => {
        times.observe((clock.monotonicMs() - started) / 1000);
        done(error, response);
      });
    },
  };
}

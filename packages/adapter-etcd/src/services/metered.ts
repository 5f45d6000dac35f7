import { NOT_TIMED, type RequestMeter } from '@lockstep/replica';
import * as api from '../wire/api.ts';
import type { Done } from '../wire/call.ts';
import { JOIN } from '../wire/join.ts';
import type { Route } from '../wire/route.ts';

/** These wait for another client's release, so their duration is not the member's latency. */
const WAITING: readonly string[] = [api.LOCK.lock.path, api.ELECTION.campaign.path, JOIN.path];

/** Counts and times a route. A stream counts as one request, and is not timed. */
export function metered(route: Route, meter: RequestMeter | undefined): Route {
  if (meter === undefined) return route;
  if (route.kind !== 'unary' || WAITING.includes(route.rpc.path)) {
    const handle = route.handler as (...args: unknown[]) => void;
    const handler = (...args: unknown[]): void => {
      meter.count();
      handle(...args);
    };
    return { ...route, handler };
  }
  const { handler } = route;
  return {
    ...route,
    handler: (request, call, done) => {
      const begun = meter.begin();
      if (begun === NOT_TIMED) handler(request, call, done);
      else handler(request, call, timed(meter, begun, done));
    },
  };
}

const timed =
  (meter: RequestMeter, begun: number, done: Done<unknown>): Done<unknown> =>
  (error, response) => {
    meter.end(begun);
    done(error, response);
  };

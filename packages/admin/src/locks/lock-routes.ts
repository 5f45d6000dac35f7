import { mapSliced, type Sliced } from '@lockstep/model';
import type { Lock, LockDetail, LockList } from '../api.ts';
import { caughtUp, inSlices } from '../replica-calls.ts';
import { type ApiCall, ApiError, type ApiRoute } from '../route.ts';
import { sendHeaders, sendSliced } from '../send.ts';
import type { LockMonitor } from './lock-monitor.ts';
import { filterOf, requireSource } from './lock-query.ts';
import { holderOrWaiterOf } from './lock-source.ts';
import { unlock } from './unlock.ts';

const WAITERS_SHOWN = 1000;

export function lockRoutes(monitor: LockMonitor): ApiRoute[] {
  let last: Promise<unknown> = Promise.resolve();
  /** One list at a time, so that only one is in memory. */
  const list = async (call: ApiCall): Promise<undefined> => {
    const { prefix, all } = filterOf(call.query);
    const clusterMs = await caughtUp(monitor.replica);
    sendHeaders(call.response);
    const sent = last.then(async () => {
      await monitor.loaded();
      if (call.response.destroyed) return undefined;
      return sendSliced(
        call.response,
        await inSlices(call, listOf(monitor, prefix, all, clusterMs)),
      );
    });
    last = sent.catch(() => {});
    return sent;
  };
  return [
    { method: 'GET', path: '/api/locks', answer: list },
    { method: 'GET', path: '/api/lock', answer: (call) => detail(monitor, call) },
    { method: 'POST', path: '/api/unlock', answer: (call) => unlock(monitor, call) },
  ];
}

function* listOf(
  monitor: LockMonitor,
  prefix: string,
  all: boolean,
  clusterMs: number,
): Sliced<LockList> {
  const { replica } = monitor;
  const { revision } = replica.state;
  const locks: Lock[] = yield* mapSliced(yield* monitor.find(prefix, all), ({ source, key }) =>
    source.lock(key, Math.max(clusterMs, replica.state.time), all),
  );
  return { revision, locks };
}

async function detail(monitor: LockMonitor, { query }: ApiCall): Promise<LockDetail> {
  const source = requireSource(monitor, query.get('protocol'));
  const name = query.get('name');
  if (name === null) throw new ApiError(400, 'name is missing', 'add &name=NAME to the URL');
  const clusterMs = await caughtUp(monitor.replica);
  await monitor.loaded();
  const key = source.keyOf(name);
  const { inspector } = source;
  const lock = { protocol: source.protocol, name, revision: monitor.replica.state.revision };
  if (source.isHidden(key)) return { ...lock, holders: [], queue: [], waiters: 0, history: [] };
  return {
    ...lock,
    holders: inspector.holders(key, clusterMs).map(holderOrWaiterOf),
    queue: inspector.queue(key, clusterMs, WAITERS_SHOWN).map(holderOrWaiterOf),
    waiters: inspector.summary(key, clusterMs, true)?.waiters ?? 0,
    history: monitor.log.history(source.number, key).flatMap((entry) => source.event(entry) ?? []),
  };
}

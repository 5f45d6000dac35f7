// Requests for every route and method. A route without a body of its own gets any of the others.
import { ROUTES } from '../../../packages/adapter-consul/src/session/api.ts';
import { VERBS } from '../../../packages/adapter-consul/src/state/operation.ts';
import { overHttp, type Revisit, type Traffic, toJson } from './traffic.ts';

export async function sendConsul(traffic: Traffic): Promise<Revisit> {
  const { draw, size } = traffic;
  let [own, session] = ['', ''];
  const name = (): string => draw.mostly([own], draw.text);
  const number = (): bigint => draw.mostly([1n], draw.integer);
  const duration = (): unknown =>
    draw.oneIn(2)
      ? '600s'
      : draw.oneIn(3)
        ? draw.integer()
        : `${draw.integer()}${draw.pick(['ns', 'ms', 's', '.5ms', 'h'])}`;
  const check = (): object => ({
    TTL: duration(),
    Notes: name(),
    DeregisterCriticalServiceAfter: duration(),
  });
  const operation = (): object => ({
    KV: {
      Verb: draw.pick(VERBS),
      Key: own + name(),
      Value: btoa(name()),
      Flags: draw.integer(),
      Index: number(),
      Session: session,
    },
  });
  const bodies: Record<string, () => unknown> = {
    '/v1/kv/': draw.text,
    '/v1/txn': () => draw.list(operation),
    '/v1/session/create': () => ({
      Name: name(),
      TTL: draw.mostly<unknown>([''], duration),
      LockDelay: duration(),
      Behavior: draw.pick(['release', 'delete']),
    }),
    '/v1/agent/check/update/': () => ({ Status: 'passing', Output: draw.text() }),
    '/v1/agent/check/register': () => ({
      ...check(),
      Name: name(),
      ServiceID: draw.pick(['', own]),
    }),
    '/v1/agent/service/register': () => ({
      ...{ Name: name(), Port: number(), Tags: draw.list(name), Meta: { [name()]: name() } },
      ...{ Weights: { Passing: number(), Warning: number() }, Checks: draw.list(check) },
    }),
  };
  const query = (): string =>
    draw.pick([
      ...['', 'recurse', `cas=${draw.integer()}`, `release=${session}`],
      `acquire=${session}&flags=${draw.integer()}`,
      `flags=${draw.integer()}&index=${draw.integer()}&wait=1ms`,
      `enable=true&reason=${encodeURIComponent(name())}&note=${encodeURIComponent(name())}`,
    ]);
  const calls = ROUTES.flatMap((route) =>
    Object.keys(route.methods).map((method) => ({ ...route, method })),
  );
  const writes = calls.filter(({ path, method }) => method === 'PUT' && path in bodies).reverse();

  async function sendAll(rows: typeof calls): Promise<void> {
    for (let episode = 0; episode < size; episode++) {
      own = `k${episode}x`;
      for (const { path, method, takesSessionId } of rows) {
        if (/DELETE|destroy|deregister/.test(method + path) && !draw.oneIn(3)) continue;
        const rest = takesSessionId
          ? session
          : path.endsWith('/')
            ? encodeURIComponent(name())
            : '';
        const make = bodies[path] ?? draw.pick(Object.values(bodies));
        const request = {
          method,
          path: `${path}${rest}?${query()}`,
          body: method === 'PUT' ? toJson(make()) : undefined,
        };
        const reply = await overHttp(traffic, `${method} ${path}`, request);
        session = /^\{\s*"ID":\s*"([\w-]{36})"/.exec(reply)?.[1] ?? session;
      }
    }
  }
  await sendAll([...writes, ...writes, ...calls]);
  return () => sendAll(writes);
}

// For each route of the admin port, the requests that aim at a scene's protected key or lock.
import { on, once } from 'node:events';
import WebSocket from 'ws';
import { OPEN_LOCK, type Scene, SECRET } from './protections.ts';

export type Headers = Record<string, string>;

export interface Row {
  /** The queries of a GET, or the bodies of a POST. Each also gets the protocol. */
  readonly requests?: (scene: Scene) => object[] | Promise<object[]>;
  /** For a route whose answer never ends: what it sends until an unprotected event. */
  readonly follow?: (scene: Scene, headers: Headers) => Promise<string>;
  /** It shows the value to an administrator. That proves that the requests hit their target. */
  readonly shows?: true;
}

async function watch(scene: Scene, headers: Headers): Promise<string> {
  const { member, protocol, administer, key, openKey } = scene;
  const url = `http://${member.address}/api/watch?protocol=${protocol}`;
  const response = await fetch(url, { headers });
  await administer('put', key, `${SECRET} ${member.state.revision}`);
  await administer('put', openKey, `the end ${member.state.revision}`);
  let text = '';
  for await (const chunk of response.body!) {
    text += Buffer.from(chunk);
    if (text.includes('the end')) break;
  }
  return text;
}

async function stream({ member, protocol, lock }: Scene, headers: Headers): Promise<string> {
  const socket = new WebSocket(`ws://${member.address}/api/stream?all=1`, { headers });
  const messages = on(socket, 'message');
  const refusal = await once(socket, 'open').then(() => '', String);
  if (refusal) return refusal;
  socket.send(JSON.stringify({ type: 'visible', locks: [{ protocol, name: lock }, OPEN_LOCK] }));
  let text = '';
  for await (const [message] of messages) {
    text += message;
    if (text.includes('"type":"holders"')) break;
  }
  socket.terminate();
  return text;
}

const scopes = ({ key, prefix }: Scene): object[] => [{ key }, { prefix }];
const showing = (requests: Row['requests']): Row => ({ requests, shows: true });

/** These name no key or lock, and get an empty request. */
const GENERAL = `
  GET /health, GET /livez, GET /readyz, GET /status, GET /members, GET /options, GET /metrics,
  GET /locks, GET /api/cluster, GET /api/backup, GET /api/protocols, GET /api/usage,
  GET /api/leases, GET /api/clients, GET /api/bridges, GET /api/tenants, GET /api/auth,
  GET /api/tracked, POST /api/upgrade/finalize, POST /api/clients/close, POST /api/tenants,
  POST /api/auth, POST /members, POST /options, GET /api/bridges/findings, GET /api/tenant,
  GET /api/work, GET /api/tenants/findings, GET /api/redis/forwarding, POST /api/redis/forwarding,
  POST /api/zookeeper/import/begin, POST /api/zookeeper/import/checksum,
  POST /api/zookeeper/import/nodes, POST /api/zookeeper/import/revision,
  POST /api/zookeeper/import/types, POST /api/ticket`;

export const ROUTES: Record<string, Row> = {
  ...Object.fromEntries(GENERAL.split(',').map((route) => [route.trim(), {}])),
  'GET /snapshot': { shows: true },
  'GET /api/key': showing(({ key, revision }) => [{ key }, { key, revision }, { key: '/key' }]),
  'GET /api/keys': showing(({ prefix }) => [{ flat: 1 }, { prefix, flat: 1 }]),
  'GET /api/key/history': { requests: scopes },
  'GET /api/watch': { follow: watch, shows: true },
  'GET /api/changes': showing(scopes),
  'GET /api/rollback': showing((scene) =>
    scopes(scene).map((scope) => ({ ...scope, toRevision: scene.revision })),
  ),
  'GET /api/locks': showing(() => [{ all: 1, clients: 1 }]),
  'GET /api/lock': showing(({ lock }) => [{ name: lock }]),
  'GET /api/history': showing(({ lock }) => [{}, { name: lock }]),
  'GET /api/stream': { follow: stream, shows: true },
  'GET /api/job': { requests: ({ key }) => [{ name: key }] },
  // Jobs and drains are always etcd's, and their routes refuse a protocol.
  'POST /api/job': { requests: ({ key }) => [{ protocol: undefined, name: key, action: 'run' }] },
  'POST /api/drains': {
    requests: () => [{ protocol: undefined, action: 'drain', who: 'web-1', prefix: 'other/' }],
  },
  'POST /api/key': {
    requests: ({ key, revision }) => [
      { key, action: 'put', value: { text: 'other' } },
      { key, action: 'rollback', revision },
    ],
  },
  'POST /api/rollback': {
    async requests({ administer, key, revision }) {
      const { id } = await administer('rollback', key, '--to', `${revision}`, '--dry-run');
      return [{ key, toRevision: revision, ifPlan: id, partial: true }];
    },
  },
  'POST /api/erase': { requests: scopes },
  'POST /api/tracked': { requests: ({ prefix }) => [{ prefix, remove: true }] },
  'POST /api/unlock': { requests: ({ lock }) => [{ name: lock, force: true }] },
  'POST /api/bridges': { requests: () => [{ action: 'add', name: 'pay/lock' }] },
};

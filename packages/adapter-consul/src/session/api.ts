import { type ByteString, countWork, WORK } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { BlockingQueries, type Ports } from '../local/blocking-queries.ts';
import { sharedSessionsOf } from '../local/shared-sessions.ts';
import { TurnRequests } from '../local/turn-requests.ts';
import { type Call, type Reply, textReply } from '../wire/call.ts';
import { notServed, PERMISSION_DENIED, RequestError } from '../wire/errors.ts';
import { refusalOfScope } from '../wire/scope.ts';
import { canonicalId, malformedId } from '../wire/session-id.ts';
import { getDatacenters, getLeader, getPeers, getSelf } from './cluster.ts';
import { type Context, tenantFor } from './context.ts';
import { deleteKv, getKv, putKv } from './kv.ts';
import { SERVICE_ROUTES } from './services/routes.ts';
import {
  createSession,
  destroySession,
  getSession,
  listNodeSessions,
  listSessions,
  renewSession,
} from './sessions.ts';
import { TENANT_RULES } from './tenant-rules.ts';
import { putTxn } from './txn.ts';

/** `rest` is what follows the route in the path. Throws RequestError. */
type Endpoint = (context: Context, call: Call, rest: ByteString) => void;

interface Route {
  /** A path with a final slash matches as a prefix. */
  readonly path: string;
  readonly methods: Readonly<Record<string, Endpoint>>;
  /** The path ends with a session's id. */
  readonly takesSessionId?: true;
  /** The route is cheap and must never wait for the scheduler. */
  readonly isUrgent?: true;
}

export const ROUTES: readonly Route[] = [
  { path: '/v1/kv/', methods: { GET: getKv, PUT: putKv, DELETE: deleteKv } },
  { path: '/v1/txn', methods: { PUT: putTxn } },
  { path: '/v1/session/create', methods: { PUT: createSession } },
  {
    path: '/v1/session/renew/',
    methods: { PUT: renewSession },
    takesSessionId: true,
    isUrgent: true,
  },
  { path: '/v1/session/destroy/', methods: { PUT: destroySession }, takesSessionId: true },
  { path: '/v1/session/info/', methods: { GET: getSession }, takesSessionId: true },
  { path: '/v1/session/list', methods: { GET: listSessions } },
  { path: '/v1/session/node/', methods: { GET: listNodeSessions } },
  { path: '/v1/status/leader', methods: { GET: getLeader } },
  { path: '/v1/status/peers', methods: { GET: getPeers } },
  { path: '/v1/agent/self', methods: { GET: getSelf } },
  { path: '/v1/catalog/datacenters', methods: { GET: getDatacenters } },
  ...SERVICE_ROUTES,
];

/** The rest of Consul's API, by the first word of its path. */
const NOT_SERVED = new Map([
  ['acl', 'Managing ACLs'],
  ['agent', 'Managing an agent'],
  ['catalog', 'The catalog of nodes'],
  ['config', 'Connect'],
  ['connect', 'Connect'],
  ['coordinate', 'Reading network coordinates'],
  ['discovery-chain', 'Connect'],
  ['event', 'Sending user events'],
  ['health', 'The health of nodes and proxies'],
  ['internal', "Consul's web interface"],
  ['operator', 'Operating the cluster through this port (see `lockstep member`)'],
  ['query', 'Service discovery'],
  ['snapshot', "Consul's snapshot format (see `lockstep snapshot`)"],
]);

export interface ConsulApiOptions extends Ports {
  readonly replica: Replica;
  readonly datacenter: string;
  /** Like Consul's `session_ttl_min`. Defaults to 10 s. */
  readonly sessionTtlMinMs?: number;
  /** Called for each refused registration, so it must bound what it logs. */
  readonly logRefusal?: (line: string) => void;
}

/** Consul's HTTP API of one member, without sockets or access control. */
export class ConsulApi {
  readonly queries: BlockingQueries;
  readonly #context: Context;

  constructor(options: ConsulApiOptions) {
    const { replica, datacenter, sessionTtlMinMs = 10_000, clock, random, scheduler } = options;
    const ports = { clock, random, scheduler };
    this.queries = new BlockingQueries(replica, ports);
    const turns = new TurnRequests(replica);
    this.#context = {
      replica,
      ports,
      datacenter,
      sessionTtlMinMs,
      queries: this.queries,
      turns,
      shared: sharedSessionsOf(replica),
      logRefusal: options.logRefusal,
    };
  }

  handle(call: Call): void {
    const { path } = call;
    call.revision = this.#context.replica.state.revision;
    const route = ROUTES.find((one) =>
      one.path.endsWith('/') ? path.startsWith(one.path) : path === one.path,
    );
    if (route?.isUrgent) this.#route(route, call);
    else
      this.queries
        .flowOf(call)
        .read(route?.path ?? '/', call.body.length, () => this.#route(route, call));
  }

  #route(route: Route | undefined, call: Call): void {
    const { method } = call;
    countWork(call.body.length * WORK.byte);
    const refusal = refusalOfScope(call, this.#context.datacenter);
    if (route === undefined) call.reply(unrouted(call));
    else if (!Object.hasOwn(route.methods, method)) call.reply(wrongMethod(route, method));
    else if (refusal !== undefined) call.reply(refusal);
    else this.#run(route, call);
  }

  #dispatch({ path, methods, takesSessionId }: Route, call: Call): void {
    const context = this.#context;
    const given = call.path.slice(path.length);
    const rest = takesSessionId ? sessionIdOf(given) : given;
    const tenant = tenantFor(context, call);
    if (tenant !== undefined) {
      const rule = TENANT_RULES[`${call.method} ${path}`];
      if (rule === undefined) {
        call.reply(PERMISSION_DENIED);
        return;
      }
      rule(context, tenant, call, rest);
    }
    methods[call.method]!(context, call, rest);
  }

  #run(route: Route, call: Call): void {
    try {
      this.#dispatch(route, call);
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      call.reply(error.reply);
    }
  }
}

function sessionIdOf(given: ByteString): ByteString {
  const id = canonicalId(given);
  const fault = malformedId(id);
  if (fault !== undefined) throw new RequestError(500, fault);
  return id;
}

function unrouted({ path, query }: Call): Reply {
  // Load balancers probe this path.
  if (path === '/') return textReply(200, 'Consul Agent');
  const folder = ROUTES.find((route) => route.path === `${path}/`);
  if (folder !== undefined)
    return textReply(301, '', ['Location', folder.path + (query.text ? `?${query.text}` : '')]);
  const what = NOT_SERVED.get(/^\/v1\/([^/]*)/.exec(path)?.[1] ?? '');
  return what === undefined ? { status: 404, headers: [], body: '' } : notServed(what);
}

function wrongMethod({ methods }: Route, method: string): Reply {
  const allow = ['Allow', ['OPTIONS', ...Object.keys(methods)].join(',')];
  if (method === 'OPTIONS') return { status: 200, headers: allow, body: '' };
  return textReply(405, `method ${method} not allowed`, allow);
}

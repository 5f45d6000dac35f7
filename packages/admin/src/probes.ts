import type { ServerResponse } from 'node:http';
import { bind, type Credentials, createHttpServer } from '@lockstep/listener';
import { LeaseKind } from '@lockstep/model';
import { memberName, type Replica } from '@lockstep/replica';
import { type AdminSecrets, AdminToken } from './admin-token.ts';
import { type AccessRules, offerLocalLogin, refusalOf, useToken } from './guard.ts';
import { type ApiRoute, callRoute } from './route.ts';
import { send } from './send.ts';

/** `/livez`: the process answers. A restart would not bring a quorum back, so none is needed. */
export function sendLiveness(response: ServerResponse): void {
  send(response, 200, { live: true });
}

/**
 * `/readyz`: this member votes, has a quorum, has caught up with it, and is not shutting down.
 * It is also connected well enough for another ready member to stop.
 * As in etcd, `?exclude=non_learner` asks only whether it can serve clients.
 */
export function sendReadiness(
  replica: Replica,
  isStopping: () => boolean,
  response: ServerResponse,
): void {
  const refuse = (reason: string): void => send(response, 503, { ready: false, reason });
  if (isStopping()) refuse(STOPPING);
  else if (replica.status().diskFull) refuse('no space left on the disk');
  // A read index would wait for the request timeout, which is longer than a probe's.
  else if (!replica.inContact) refuse('the member has no contact with a quorum');
  else {
    replica.readIndex({
      reached: () => {
        const { stalledMs = 0, health } = replica.status();
        const query = new URLSearchParams(response.req.url?.split('?')[1]);
        const noVote =
          !query.getAll('exclude').includes('non_learner') &&
          (whyNoVote(replica) ?? whyNoSpare(replica));
        if (isStopping()) refuse(STOPPING);
        else if (stalledMs > 0) refuse(health);
        else if (noVote) refuse(noVote);
        else send(response, 200, { ready: true });
      },
      failed: (error) => refuse(error.message),
    });
  }
}

/** A ZooKeeper observer never votes and exists to serve clients, so load balancers must keep it. */
function whyNoVote(replica: Replica): string | undefined {
  const { member, configuration, health } = replica.status();
  if (replica.state.members().some(({ id, observer }) => id === member && observer)) {
    return undefined;
  }
  if (!configuration.voters.includes(member)) return 'the member is a learner, and does not vote';
  return health === 'damaged log' ? 'the member cannot vote until its log is repaired' : undefined;
}

/** A member that stops has lost its lease after this many TTLs, even if it was the leader. */
const LEASE_END_TTLS = 3;
/** Followers send each other a report this often, and may send nothing else. */
const REPORT_MS = 1000;

/**
 * Two followers that reach only the leader lose the quorum when the leader stops. A voter that is
 * down is no reason to fail, because its own probe does. The member lease shows which is the case:
 * a leader of any release renews it while it hears that voter.
 */
function whyNoSpare(replica: Replica): string | undefined {
  const { member, configuration, peers } = replica.status();
  const { voters } = configuration;
  const missing = peers.filter(({ id, connected }) => !connected && voters.includes(id));
  const hasSpare = (voters.length - missing.length - 1) * 2 > voters.length;
  if (hasSpare || !voters.includes(member)) return undefined;
  for (const lease of replica.state.leases(LeaseKind.Member)) {
    const peer = missing.find(({ id }) => id === Number(lease.id));
    if (peer && (peer.silentMs ?? Infinity) > LEASE_END_TTLS * lease.ttlMs + REPORT_MS) {
      const name = memberName(replica.state, peer.id);
      return `${name} is running, but has no peer connection to this member; check the network`;
    }
  }
  return undefined;
}

const STOPPING = 'the member is shutting down';
const STARTING = 'the member is starting: it loads its data or waits to join';

/** A member that may wait for an administrator before it starts. */
interface Waiting extends Pick<AccessRules, 'names' | 'onWrongToken'>, AdminSecrets {
  /** Ends the wait. */
  readonly route: ApiRoute;
  /** Undefined unless the member waits. Only administrators get it. */
  reason(): string | undefined;
}

/**
 * Serves the admin address while a member loads its data or waits to join, so that a liveness probe
 * does not kill a slow start. Everything but `/livez` returns 503. Resolves to a function that
 * frees the address. Bind errors are ignored here, because `startAdmin` reports them later.
 */
export function serveStartupProbes(
  address: string,
  credentials: Credentials | undefined,
  waiting?: Waiting,
): Promise<() => Promise<void>> {
  const server = createHttpServer({ requestTimeout: 10_000 }, credentials, (request, response) => {
    const [path = ''] = (request.url ?? '/').split('?');
    response.setHeader('connection', 'close');
    if (path === '/livez') sendLiveness(response);
    else if (path === '/readyz') send(response, 503, { ready: false, reason: STARTING });
    else if (path === '/health') send(response, 503, { health: 'false', reason: STARTING });
    else if (waiting?.reason() === undefined) send(response, 503, { error: STARTING });
    else {
      const { route } = waiting;
      const rules = { ...waiting, credentials, guarded: () => true };
      const refusal = refusalOf(request, route.path, rules);
      if (refusal?.[0] === 403) {
        offerLocalLogin(response);
        // A challenge is answered on its own connection.
        response.setHeader('connection', response.shouldKeepAlive ? 'keep-alive' : 'close');
      }
      if (path !== route.path || request.method !== route.method) {
        send(response, 503, { error: (!refusal && waiting.reason()) || STARTING });
      } else if (refusal) send(response, ...refusal);
      else callRoute(route, request, response, undefined);
    }
  });
  useToken(server, new AdminToken(waiting ?? {}, Date.now));
  return new Promise((resolve) =>
    bind(server, { address, flag: '--listen-admin' }, (_, listener) =>
      resolve(async () => {
        if (listener === undefined) return;
        await new Promise<void>((done) => listener.close(done, 'destroy'));
      }),
    ),
  );
}

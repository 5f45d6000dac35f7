import type { RangeRequest } from '../gen/rpc.ts';
import type { EtcdServer } from '../local/server.ts';
import * as api from '../wire/api.ts';
import type { ServerStreamHandler, StreamHandler, UnaryHandler } from '../wire/call.ts';
import { CHECK_OFFER } from '../wire/check-offer.ts';
import { StatusCode } from '../wire/errors.ts';
import { JOIN } from '../wire/join.ts';
import type { Route } from '../wire/route.ts';
import type { Rpc } from '../wire/rpc.ts';
import { answerAlarm } from './alarm.ts';
import { audited } from './audit.ts';
import { AuthService } from './auth.ts';
import { checkOffer } from './check-offer.ts';
import { ClusterService } from './cluster.ts';
import { ElectionService } from './election.ts';
import { guarded } from './guard.ts';
import { answerHash, answerHashKv } from './hash.ts';
import { HealthService } from './health.ts';
import { join } from './join.ts';
import { KvService } from './kv.ts';
import { LeaseService } from './lease.ts';
import { LockService } from './lock.ts';
import { MaintenanceService } from './maintenance.ts';
import { metered } from './metered.ts';
import { onceJoined } from './once-joined.ts';
import { ReflectionService } from './reflection.ts';
import { streamSnapshot } from './snapshot.ts';
import { WatchService } from './watch.ts';

const never = (): boolean => false;
const always = (): boolean => true;

function unary<Q, S>(
  rpc: Rpc<Q, S>,
  handler: UnaryHandler<Q, S>,
  onLearner: (request: unknown) => boolean = never,
): Route {
  return { kind: 'unary', rpc, handler, onLearner, always: onLearner === always };
}

function serverStream<Q, S>(
  rpc: Rpc<Q, S>,
  handler: ServerStreamHandler<Q, S>,
  onLearner: (request: unknown) => boolean = never,
): Route {
  return { kind: 'server-stream', rpc, handler, onLearner, always: onLearner === always };
}

function bidi<Q, S>(
  rpc: Rpc<Q, S>,
  handler: StreamHandler<Q, S>,
  onLearner: (request: unknown) => boolean = never,
): Route {
  return { kind: 'bidi', rpc, handler, onLearner, always: onLearner === always };
}

/**
 * etcd runs a recipe as a client of its store, so the store's errors become Unknown. Only
 * Unavailable keeps its code, since some clients retry on it.
 */
function recipe<Q, S>(rpc: Rpc<Q, S>, handler: UnaryHandler<Q, S>): Route {
  const { Unavailable, Unknown } = StatusCode;
  return unary(rpc, (request, call, done) =>
    handler(request, call, (error, response) => {
      const final = error === undefined || error.code === Unavailable;
      done(final ? error : { code: Unknown, message: error.message }, response);
    }),
  );
}

/** Binds every RPC to its handler. `guard.ts` says who may call each one. */
export function routes(server: EtcdServer): Route[] {
  const kv = new KvService(server);
  const leases = new LeaseService(server);
  const all: Route[] = [
    ...kvRoutes(kv),
    ...leaseRoutes(leases),
    bidi(api.WATCH.watch, (call) => new WatchService(server).watch(call)),
    ...lockRoutes(new LockService(server, kv, leases), new ElectionService(server, leases)),
    ...clusterRoutes(new ClusterService(server)),
    ...maintenanceRoutes(server, new MaintenanceService(server)),
    ...authRoutes(new AuthService(server)),
    ...healthRoutes(new HealthService(server)),
  ];
  const reflection = new ReflectionService(() => all.map(({ rpc }) => rpc));
  for (const rpc of Object.values(api.REFLECTION)) {
    all.push(bidi(rpc, (call) => reflection.inform(call), always));
  }
  // Reflection lists only etcd's services.
  const own = [
    unary(JOIN, (request, call, done) => join(server, request, call, done)),
    unary(CHECK_OFFER, (request, call, done) => checkOffer(server, request, call, done)),
  ];
  return [...all, ...own].map((route) =>
    metered(onceJoined(server, guarded(server, audited(server, route))), server.settings.meter),
  );
}

function kvRoutes(kv: KvService): Route[] {
  const serializable = (request: unknown): boolean => (request as RangeRequest).serializable;
  return [
    unary(api.KV.range, (request, call, done) => kv.range(request, call, done), serializable),
    serverStream(
      api.KV.rangeStream,
      (request, call) => kv.rangeStream(request, call),
      serializable,
    ),
    unary(api.KV.put, (request, call, done) => kv.put(request, call, done)),
    unary(api.KV.deleteRange, (request, call, done) => kv.deleteRange(request, call, done)),
    unary(api.KV.txn, (request, call, done) => kv.txn(request, call, done)),
    unary(api.KV.compact, (request, call, done) => kv.compact(request, call, done)),
  ];
}

function leaseRoutes(leases: LeaseService): Route[] {
  return [
    unary(api.LEASE.grant, (request, call, done) => leases.grant(request, call, done)),
    unary(api.LEASE.revoke, (request, call, done) => leases.revoke(request, call, done)),
    bidi(api.LEASE.keepAlive, (call) => leases.keepAlive(call)),
    unary(api.LEASE.timeToLive, (request, call, done) => leases.timeToLive(request, call, done)),
    unary(api.LEASE.leases, (request, call, done) => leases.leases(request, call, done)),
  ];
}

function lockRoutes(lock: LockService, election: ElectionService): Route[] {
  return [
    recipe(api.LOCK.lock, (request, call, done) => lock.lock(request, call, done)),
    recipe(api.LOCK.unlock, (request, call, done) => lock.unlock(request, call, done)),
    recipe(api.ELECTION.campaign, (request, call, done) => election.campaign(request, call, done)),
    recipe(api.ELECTION.proclaim, (request, call, done) => election.proclaim(request, call, done)),
    recipe(api.ELECTION.resign, (request, call, done) => election.resign(request, call, done)),
    recipe(api.ELECTION.leader, (request, call, done) => election.leader(request, call, done)),
    serverStream(api.ELECTION.observe, (request, call) => election.observe(request, call)),
  ];
}

function clusterRoutes(cluster: ClusterService): Route[] {
  const { memberList, memberAdd, memberRemove, memberUpdate, memberPromote } = api.CLUSTER;
  return [
    unary(memberList, (request, call, done) => cluster.memberList(request, call, done)),
    unary(memberAdd, (request, call, done) => cluster.memberAdd(request, call, done)),
    unary(memberRemove, (request, call, done) => cluster.memberRemove(request, call, done)),
    unary(memberUpdate, (request, call, done) => cluster.memberUpdate(request, call, done)),
    unary(memberPromote, (request, call, done) => cluster.memberPromote(request, call, done)),
  ];
}

function maintenanceRoutes(server: EtcdServer, service: MaintenanceService): Route[] {
  const { status, alarm, defragment, moveLeader, downgrade, snapshot, hash, hashKV } =
    api.MAINTENANCE;
  return [
    unary(status, (request, call, done) => service.status(request, call, done), always),
    unary(alarm, (request, call, done) => answerAlarm(server, request, call, done)),
    unary(defragment, (request, call, done) => service.defragment(request, call, done)),
    unary(moveLeader, (request, call, done) => service.moveLeader(request, call, done)),
    unary(downgrade, (request, call, done) => service.downgrade(request, call, done)),
    unary(hash, (request, call, done) => answerHash(server, request, call, done)),
    unary(hashKV, (request, call, done) => answerHashKv(server, request, call, done)),
    // A learner serves snapshots, but a member that is replaying its log does not.
    serverStream(
      snapshot,
      (request, call) => streamSnapshot(server, request, call),
      () => true,
    ),
  ];
}

function authRoutes(auth: AuthService): Route[] {
  const rpc = api.AUTH;
  return [
    unary(rpc.enable, (request, call, done) => auth.enable(request, call, done)),
    unary(rpc.disable, (request, call, done) => auth.disable(request, call, done)),
    unary(rpc.status, (request, call, done) => auth.status(request, call, done)),
    unary(rpc.authenticate, (request, call, done) => auth.authenticate(request, call, done)),
    unary(rpc.userAdd, (request, call, done) => auth.userAdd(request, call, done)),
    unary(rpc.userGet, (request, call, done) => auth.userGet(request, call, done)),
    unary(rpc.userList, (request, call, done) => auth.userList(request, call, done)),
    unary(rpc.userDelete, (request, call, done) => auth.userDelete(request, call, done)),
    unary(rpc.userChangePassword, (request, call, done) =>
      auth.userChangePassword(request, call, done),
    ),
    unary(rpc.userGrantRole, (request, call, done) => auth.userGrantRole(request, call, done)),
    unary(rpc.userRevokeRole, (request, call, done) => auth.userRevokeRole(request, call, done)),
    unary(rpc.roleAdd, (request, call, done) => auth.roleAdd(request, call, done)),
    unary(rpc.roleGet, (request, call, done) => auth.roleGet(request, call, done)),
    unary(rpc.roleList, (request, call, done) => auth.roleList(request, call, done)),
    unary(rpc.roleDelete, (request, call, done) => auth.roleDelete(request, call, done)),
    unary(rpc.roleGrantPermission, (request, call, done) =>
      auth.roleGrantPermission(request, call, done),
    ),
    unary(rpc.roleRevokePermission, (request, call, done) =>
      auth.roleRevokePermission(request, call, done),
    ),
  ];
}

function healthRoutes(health: HealthService): Route[] {
  return [
    unary(api.HEALTH.check, (request, call, done) => health.check(request, call, done), always),
    serverStream(api.HEALTH.watch, (request, call) => health.watch(request, call), always),
  ];
}

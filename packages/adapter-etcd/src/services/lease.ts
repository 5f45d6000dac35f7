import {
  type ByteString,
  changesMs,
  type LeaseHandle,
  LeaseKind,
  mapSliced,
  type Sliced,
} from '@lockstep/model';
import { isInherited, listLeaseKeys, listLeases, type StateView } from '@lockstep/state-machine';
import {
  type LeaseGrantRequest,
  type LeaseGrantResponse,
  type LeaseKeepAliveRequest,
  type LeaseKeepAliveResponse,
  type LeaseLeasesRequest,
  LeaseLeasesResponse,
  type LeaseRevokeRequest,
  type LeaseRevokeResponse,
  type LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} from '../gen/rpc.ts';
import { CommandReply, type EtcdServer } from '../local/server.ts';
import { type LeaseResult, writeLeaseGrant, writeLeaseRevoke } from '../procedures/lease.ts';
import { ProcedureId } from '../procedures/outcome.ts';
import type { Access } from '../state/auth/access.ts';
import { leaseOf, refuseLeaseKeys } from '../state/auth/operation-access.ts';
import { UNCOUNTED } from '../state/work.ts';
import { type Call, type Done, type RpcError, rpcError, type StreamCall } from '../wire/call.ts';
import { type EtcdErrorName, etcdErrorOf } from '../wire/errors.ts';
import { keyRange } from '../wire/key-range.ts';
import { inside, runSteps } from '../wire/steps.ts';
import { encodeLongReply } from './long-reply.ts';
import { keyBytes } from './replies.ts';

/** Largest TTL of the API, in seconds. */
const TTL_MAX = 9_000_000_000;
/** The TTL, in seconds, of the lease granted to a recipe without one. It is never renewed. */
const SESSION_TTL = 60;
/** A stream is paused when this many keep-alives wait for an answer. */
const KEEP_ALIVES_MAX = 1000;

export class LeaseService {
  readonly #server: EtcdServer;

  constructor(server: EtcdServer) {
    this.#server = server;
  }

  /** Smallest TTL granted, in seconds: a holder must be able to renew across an election. */
  get ttlMin(): number {
    return Math.ceil((1.5 * this.#server.settings.electionTimeoutMs) / 1000);
  }

  grant(request: LeaseGrantRequest, call: Call, done: Done<LeaseGrantResponse>): void {
    if (request.TTL > TTL_MAX) {
      done(rpcError('LEASE_TTL_TOO_LARGE'));
      return;
    }
    const server = this.#server;
    const ID = request.ID === 0n ? this.newId() : request.ID;
    const TTL = Math.max(request.TTL, this.ttlMin);
    const writer = server.command(ProcedureId.LeaseGrant, call);
    writeLeaseGrant(writer, ID, TTL);
    const reply = new CommandReply<LeaseResult, LeaseGrantResponse>(done, () =>
      done(undefined, { header: server.header(), ID, TTL, error: '' }),
    );
    server.submit(writer, reply, done);
  }

  /** Calls `go` with the given lease, or with a new one if none is given. */
  session(given: bigint, call: Call, done: Done<never>, go: (lease: bigint) => void): void {
    if (given !== 0n) {
      go(given);
      return;
    }
    this.grant({ TTL: SESSION_TTL, ID: 0n }, call, (error, granted) => {
      if (error !== undefined) done(error);
      else go(granted!.ID);
    });
  }

  /** A random positive id that is free here; the procedure refuses one taken meanwhile. */
  newId(): bigint {
    const { random } = this.#server.ports;
    for (;;) {
      const high = BigInt(random.u32() & 0x7fffffff);
      const id = (high << 32n) | BigInt(random.u32());
      const { state } = this.#server.replica;
      if (id !== 0n && state.leaseById(LeaseKind.Etcd, id) === undefined) return id;
    }
  }

  revoke(request: LeaseRevokeRequest, call: Call, done: Done<LeaseRevokeResponse>): void {
    const server = this.#server;
    const writer = server.command(ProcedureId.LeaseRevoke, call);
    server.expect(() => {
      const lease = server.replica.state.leaseById(LeaseKind.Etcd, request.ID);
      return { dataMs: changesMs(lease?.keyCount ?? 0) };
    });
    writeLeaseRevoke(writer, request.ID);
    const reply = new CommandReply<LeaseResult, LeaseRevokeResponse>(done, () =>
      done(undefined, { header: server.header() }),
    );
    server.submit(writer, reply, done);
  }

  keepAlive(call: StreamCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse>): void {
    new KeepAliveStream(this.#server, call);
  }

  /** The remaining time is by the leader's cluster time. An unknown lease has TTL -1. */
  timeToLive(
    request: LeaseTimeToLiveRequest,
    call: Call,
    done: Done<LeaseTimeToLiveResponse>,
  ): void {
    const server = this.#server;
    const { ID } = request;
    server.read(call, done, (clusterMs) => {
      const { state } = server.replica;
      const access = server.identity.accessOf(call);
      const refusal = access.any();
      if (refusal !== undefined) return done(rpcError(refusal));
      const header = server.header();
      const lease = leaseOf(access, state, ID);
      if (lease === undefined) {
        return done(undefined, { header, ID, TTL: -1, grantedTTL: 0, keys: [] });
      }
      const TTL = Math.trunc((lease.deadline - clusterMs) / 1000);
      const grantedTTL = Math.trunc(lease.ttlMs / 1000);
      const response = { header, ID, TTL, grantedTTL, keys: [] };
      if (!request.keys) return done(undefined, response);
      return this.#answer(withKeys(state, access, lease.handle, response), call, done);
    });
  }

  /** As in etcd, a user must be able to read every leased key. A tenant gets its own leases. */
  leases(_request: LeaseLeasesRequest, call: Call, done: Done<LeaseLeasesResponse>): void {
    this.#answer(allLeases(this.#server, call), call, done);
  }

  #answer<T extends object>(work: Sliced<T | EtcdErrorName>, call: Call, done: Done<T>): void {
    const { client, longWork } = this.#server.connectionOf(call);
    runSteps(longWork, call, inside(this.#server.scans, client, work), (error, result) => {
      if (typeof result === 'string') done(rpcError(result));
      else done(error, result);
    });
  }
}

function* withKeys(
  state: StateView,
  access: Access,
  lease: LeaseHandle,
  response: LeaseTimeToLiveResponse,
): Sliced<LeaseTimeToLiveResponse | EtcdErrorName> {
  const names = yield* listLeaseKeys(state, lease);
  const refusal = access.unlimited ? undefined : yield* refuseReading(access, names);
  if (refusal !== undefined) return refusal;
  return yield* encodeLongReply(LeaseTimeToLiveResponse, response, 'keys', names, keyBytes);
}

function* allLeases(server: EtcdServer, call: Call): Sliced<LeaseLeasesResponse | EtcdErrorName> {
  const { state } = server.replica;
  const access = server.identity.accessOf(call);
  const head: LeaseLeasesResponse = { header: server.header(), leases: [] };
  const unknown = access.any();
  if (unknown !== undefined) return unknown;
  const { tenant } = access;
  const all = yield* listLeases(state, LeaseKind.Etcd);
  const listed = tenant
    ? yield* mapSliced(all, (one) => (tenant.owns(state.lease(one.handle)) ? one : undefined))
    : all;
  for (const { handle } of access.unlimited || tenant ? [] : listed) {
    const refusal = yield* refuseReading(access, yield* listLeaseKeys(state, handle));
    if (refusal !== undefined) return refusal;
    yield;
  }
  return yield* encodeLongReply(LeaseLeasesResponse, head, 'leases', listed, ({ id }) => ({
    ID: id,
  }));
}

function* refuseReading(
  access: Access,
  keys: readonly ByteString[],
): Sliced<EtcdErrorName | undefined> {
  for (const key of keys) {
    const refusal = access.read(keyRange(key, ''));
    if (refusal !== undefined) return refusal;
    yield;
  }
  return undefined;
}

interface PendingRenewal {
  answer: LeaseKeepAliveResponse | undefined;
}

/** Answers a stream's keep-alives in order, each after its renewal is applied. */
class KeepAliveStream {
  readonly #server: EtcdServer;
  readonly #call: StreamCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse>;
  #renewals: PendingRenewal[] = [];
  #halfClosed = false;
  #ended = false;

  constructor(server: EtcdServer, call: StreamCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse>) {
    this.#server = server;
    this.#call = call;
    call.onRequest(({ ID }) => this.#request(ID));
    call.onHalfClose(() => {
      this.#halfClosed = true;
      this.#flush();
    });
    call.onCancelled(() => {
      this.#ended = true;
      this.#renewals = [];
    });
  }

  #request(id: bigint): void {
    this.#server.settings.meter?.count();
    const renewal: PendingRenewal = { answer: undefined };
    this.#renewals.push(renewal);
    if (this.#renewals.length >= KEEP_ALIVES_MAX) this.#call.pause();
    if (!this.#ended) this.#renew(id, renewal);
  }

  #renew(id: bigint, renewal: PendingRenewal): void {
    const header = this.#server.header();
    const answer = (TTL: number): void => {
      renewal.answer = { header, ID: id, TTL };
      this.#flush();
    };
    const fail = (error: RpcError): void => this.#fail(error);
    if (this.#renewKnown(id, answer, fail)) return;
    // Another member may have just granted the lease, so look again after a read index.
    this.#server.read(this.#call, fail, () => {
      if (!this.#renewKnown(id, answer, fail)) answer(0);
    });
  }

  #renewKnown(id: bigint, answer: (TTL: number) => void, fail: (error: RpcError) => void): boolean {
    const { identity, replica } = this.#server;
    const access = identity.renewalAccessOf(this.#call);
    const refusal = refuseLeaseKeys(access, 'write', replica.state, id, UNCOUNTED);
    if (refusal !== undefined) {
      fail(rpcError(refusal));
      return true;
    }
    const lease = leaseOf(access, replica.state, id);
    // A keep-alive has no revision, so it cannot show that a restore undid none of its locks.
    if (lease === undefined || isInherited(replica.state, lease.handle)) return false;
    this.#call.connection?.noteRenewal(lease.handle, this.#server.hasLease);
    replica.renew(lease.handle, {
      renewed: (alive) => answer(alive ? Math.trunc(lease.ttlMs / 1000) : 0),
      failed: (error) => fail(rpcError(etcdErrorOf(error))),
    });
    return true;
  }

  #flush(): void {
    if (this.#ended) return;
    let answered = 0;
    while (this.#renewals[answered]?.answer !== undefined) {
      this.#call.send(this.#renewals[answered]!.answer!);
      answered += 1;
    }
    if (answered > 0) this.#renewals = this.#renewals.slice(answered);
    if (this.#renewals.length < KEEP_ALIVES_MAX / 2) this.#call.resume();
    if (this.#halfClosed && this.#renewals.length === 0) this.#end();
  }

  #fail(error: RpcError): void {
    if (!this.#ended) this.#end(error);
  }

  #end(error?: RpcError): void {
    this.#ended = true;
    this.#renewals = [];
    this.#call.end(error);
  }
}

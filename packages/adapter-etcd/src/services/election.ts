import type { ByteString, Revision } from '@lockstep/model';
import type {
  CampaignRequest,
  CampaignResponse,
  LeaderKey,
  LeaderRequest,
  LeaderResponse,
  ProclaimRequest,
  ProclaimResponse,
  ResignRequest,
  ResignResponse,
} from '../gen/v3election.ts';
import type { Subscriber } from '../local/hub.ts';
import type { EtcdServer } from '../local/server.ts';
import { ETCD, type EtcdRecord } from '../state/keyspace.ts';
import { type Call, type Done, type Output, rpcError } from '../wire/call.ts';
import { type KeyRange, keyRange, prefixEnd } from '../wire/key-range.ts';
import type { LeaseService } from './lease.ts';
import { ifCreatedAt, putOperation, QueueEntry, submitTxn } from './queue-entry.ts';
import { keyBytes, keyValue } from './replies.ts';

/** The Election service: the election recipe run by the server. */
export class ElectionService {
  readonly #server: EtcdServer;
  readonly #leases: LeaseService;

  constructor(server: EtcdServer, leases: LeaseService) {
    this.#server = server;
    this.#leases = leases;
  }

  campaign(request: CampaignRequest, call: Call, done: Done<CampaignResponse>): void {
    const { value } = request;
    const name = request.name.toString('latin1');
    this.#leases.session(request.lease, call, done, (lease) => {
      const contender = { name, leaseId: lease, value, proclaims: true };
      new QueueEntry(this.#server, contender, call, (error, held) => {
        if (error !== undefined) return done(error);
        const { key, revision: rev, entered } = held!;
        const leader: LeaderKey = { name: request.name, key: keyBytes(key), rev, lease };
        // As in etcd, the header has the revision at which the candidate joined.
        return done(undefined, { header: this.#server.header(entered), leader });
      });
    });
  }

  proclaim(request: ProclaimRequest, call: Call, done: Done<ProclaimResponse>): void {
    const { leader, value } = request;
    if (leader === undefined) {
      done(rpcError('LEADER_FIELD_MISSING'));
      return;
    }
    const key = leader.key.toString('latin1');
    const put = putOperation(key, value, leader.lease);
    submitTxn(this.#server, call, ifCreatedAt(key, leader.rev, put), (error, result) => {
      if (error !== undefined) done(error);
      else if (result!.succeeded) done(undefined, { header: this.#server.header() });
      else done(rpcError('ELECTION_NOT_LEADER'));
    });
  }

  /** Resigning succeeds even if the leadership has already ended. */
  resign(request: ResignRequest, call: Call, done: Done<ResignResponse>): void {
    const { leader } = request;
    if (leader === undefined) {
      done(rpcError('LEADER_FIELD_MISSING'));
      return;
    }
    const { key } = leader;
    const requestDeleteRange = { key, rangeEnd: Buffer.alloc(0), prevKv: false };
    const txn = ifCreatedAt(key.toString('latin1'), leader.rev, [{ requestDeleteRange }]);
    submitTxn(this.#server, call, txn, (error) => {
      if (error !== undefined) done(error);
      else done(undefined, { header: this.#server.header() });
    });
  }

  leader(request: LeaderRequest, call: Call, done: Done<LeaderResponse>): void {
    const range = electionRange(request);
    this.#server.read(call, done, () => {
      const refusal = this.#server.identity.accessOf(call).read(range);
      if (refusal !== undefined) return done(rpcError(refusal));
      const leader = currentLeader(this.#server, range);
      if (leader === undefined) return done(rpcError('ELECTION_NO_LEADER'));
      const kv = keyValue(leader.key, leader.record);
      return done(undefined, { header: this.#server.header(), kv });
    });
  }

  observe(request: LeaderRequest, call: Output<LeaderResponse>): void {
    const range = electionRange(request);
    const observe = (): void => {
      const { identity } = this.#server;
      const refusal = identity.accessOf(call).read(range);
      if (refusal !== undefined) call.end(rpcError(refusal));
      else if (identity.mayWatch(call)) new Observer(this.#server, range, call);
      else call.end(rpcError('TOO_MANY_REQUESTS'));
    };
    this.#server.read(call, (error) => call.end(error), observe);
  }
}

interface Leader {
  readonly key: ByteString;
  readonly record: EtcdRecord;
}

function electionRange(request: LeaderRequest): KeyRange {
  const prefix = `${request.name.toString('latin1')}/`;
  return keyRange(prefix, prefixEnd(prefix));
}

/** The candidate with the oldest key leads. */
function currentLeader(server: EtcdServer, range: KeyRange): Leader | undefined {
  let leader: Leader | undefined;
  server.replica.state.range(ETCD, range.from, range.to, (key, record) => {
    if (leader === undefined || record.createRevision < leader.record.createRevision) {
      leader = { key, record };
    }
    return undefined;
  });
  return leader;
}

/** Sends each new leader, and each proclamation of the current one. */
class Observer implements Subscriber {
  readonly range: KeyRange;
  readonly #server: EtcdServer;
  readonly #call: Output<LeaderResponse>;
  readonly #isCutOff: () => boolean;
  #seen: Revision = 0;
  /** A look is scheduled, or its message has not left yet. */
  #isBusy = false;
  #touched = false;

  constructor(server: EtcdServer, range: KeyRange, call: Output<LeaderResponse>) {
    this.#server = server;
    this.range = range;
    this.#call = call;
    this.#isCutOff = server.identity.cutOffTest(call);
    server.hub.add(this);
    const { client } = server.connectionOf(call);
    client.watches++;
    call.onCancelled(() => {
      client.watches--;
      server.hub.remove(this);
    });
    this.#look();
  }

  offer(): boolean {
    if (this.#touched) return false;
    this.#touched = true;
    return true;
  }

  flush(): void {
    this.#touched = false;
    this.#look();
  }

  skipped(): void {
    this.#look();
  }

  /** One message at a time: a slow observer skips leaders and gets the newest. */
  #look(): void {
    if (this.#isBusy || this.#call.cancelled) return;
    this.#isBusy = true;
    this.#server.connectionOf(this.#call).events.run(() => this.#sendLeader());
  }

  #sendLeader(): void {
    if (this.#isCutOff()) {
      this.#call.end(rpcError('USER_EMPTY'));
      return;
    }
    const leader = currentLeader(this.#server, this.range);
    if (leader === undefined || leader.record.modRevision === this.#seen) {
      this.#isBusy = false;
      return;
    }
    this.#seen = leader.record.modRevision;
    const kv = keyValue(leader.key, leader.record);
    this.#call.send({ header: this.#server.header(), kv }, () => {
      this.#isBusy = false;
      this.#look();
    });
  }
}

// What a client of each protocol remembers between connections, and how it resumes with that.
import { etcdApi, type RpcError } from '@lockstep/adapter-etcd';
import { ErrorCode, OpCode } from '@lockstep/adapter-zookeeper';
import type { ConsulAnswer, ConsulRequest } from '../adapters/consul-request.ts';
import type { EtcdConnection } from '../adapters/etcd-connection.ts';
import type { MemberAdapters } from '../adapters/member-adapters.ts';
import { bytes } from '../workload/etcd-protocol-client.ts';
import {
  type Body,
  type Credentials,
  ZooKeeperConnection,
} from '../workload/zookeeper-connection.ts';
import { bodies, Flags } from '../workload/zookeeper-requests.ts';

/** One connection. A request that fails never calls back. */
export interface Visit {
  has(key: string, then: (exists: boolean) => void): void;
  /** Creates the key, under the lease if there is one. */
  take(key: string, then: () => void): void;
  close(): void;
}

/** Connects, and resumes or opens the session. After `resumed(false)` the next call opens one. */
export type LastingSession = (at: MemberAdapters, resumed: (isAlive: boolean) => void) => Visit;

const { KV, LEASE, WATCH } = etcdApi;
/** Longer than any run. */
const TTL_SECONDS = 3600;
const NO_SESSION: Credentials = { id: 0n, password: new Uint8Array(16), timeoutMs: 10_000 };

function zookeeper(): LastingSession {
  let credentials = NO_SESSION;
  let zxid = 0;
  return (at, resumed) => {
    const connection = new ZooKeeperConnection(at, credentials, zxid, {
      attached(given) {
        credentials = given.timeoutMs > 0 ? given : NO_SESSION;
        resumed(given.timeoutMs > 0);
      },
      event: () => {},
      closed: () => {},
      wrong(what) {
        throw new Error(`a lasting client ${what}`);
      },
    });
    const ask = (type: number, body: Body, then: (isOk: boolean) => unknown): void =>
      connection.ask(type, body, (reply) => {
        zxid = Math.max(zxid, reply?.zxid ?? 0);
        if (reply?.error === ErrorCode.Ok) then(true);
        else if (reply?.error === ErrorCode.NoNode) then(false);
      });
    return {
      has: (key, then) => ask(OpCode.Exists, bodies.read(`/${key}`, false), then),
      take: (key, then) =>
        ask(OpCode.Create, bodies.create(`/${key}`, '', Flags.Ephemeral), (isOk) => isOk && then()),
      close: () => connection.close(),
    };
  };
}

const ifOk =
  <T>(then: (response: T) => void) =>
  (error: RpcError | undefined, response: T | undefined): void => {
    if (error === undefined) then(response!);
  };

const etcdVisit = (connection: EtcdConnection, take: Visit['take']): Visit => ({
  has: (key, then) =>
    connection.unary(
      KV.range,
      { key: bytes(key) },
      ifOk(({ count }) => then(count > 0)),
    ),
  take,
  close: () => connection.close(),
});

function etcdHolder(): LastingSession {
  let lease = 0n;
  return (at, resumed) => {
    const connection = at.connectEtcd(() => {});
    const response = ({ ID, TTL }: { ID: bigint; TTL: number }): void => {
      lease = TTL > 0 ? ID : 0n;
      resumed(TTL > 0);
    };
    if (lease === 0n) connection.unary(LEASE.grant, { TTL: TTL_SECONDS }, ifOk(response));
    else connection.stream(LEASE.keepAlive, false, { response, ended() {} }).send({ ID: lease });
    return etcdVisit(connection, (key, then) =>
      connection.unary(KV.put, { key: bytes(key), lease }, ifOk(then)),
    );
  };
}

const WATCHED = {
  key: bytes('lasting'),
  rangeEnd: bytes(''),
  progressNotify: false,
  prevKv: false,
  filters: [],
  watchId: 0n,
  fragment: false,
};

/** Resumes a watch after its last write. An event shows that the watch continues. */
function etcdWatcher(): LastingSession {
  let startRevision = 0;
  return (at, resumed) => {
    const connection = at.connectEtcd(() => {});
    let isAnswered = false;
    const watch = connection.stream(WATCH.watch, false, {
      response({ created, compactRevision, events }) {
        if (created) connection.unary(KV.put, { key: WATCHED.key }, () => {});
        if (isAnswered || (compactRevision === 0 && events.length === 0)) return;
        isAnswered = true;
        if (compactRevision > 0) startRevision = 0;
        resumed(compactRevision === 0);
      },
      ended() {},
    });
    watch.send({ createRequest: { ...WATCHED, startRevision } });
    return etcdVisit(connection, (key, then) =>
      connection.unary(
        KV.put,
        { key: bytes(key) },
        ifOk(({ header }) => {
          startRevision = header!.revision + 1;
          then();
        }),
      ),
    );
  };
}

function consul(): LastingSession {
  let session = '';
  return (at, resumed) => {
    let request: ConsulRequest;
    const ask = (line: string, then: (answer: ConsulAnswer) => unknown, body = ''): void => {
      request = at.askConsul(line, body, (got) => [200, 404].includes(got.status) && then(got));
    };
    const answered = ({ status, text }: ConsulAnswer): void => {
      session = status === 200 ? session || JSON.parse(text).ID : '';
      resumed(status === 200);
    };
    if (session === '') ask('PUT session/create', answered, `{"TTL":"${TTL_SECONDS}s"}`);
    else ask(`PUT session/renew/${session}`, answered);
    return {
      has: (key, then) => ask(`GET kv/${key}?consistent`, ({ status }) => then(status === 200)),
      take: (key, then) =>
        ask(`PUT kv/${key}?acquire=${session}`, ({ text }) => JSON.parse(text) && then()),
      close: () => request.abandon(),
    };
  };
}

export const LASTING_SESSIONS: Readonly<Record<string, () => LastingSession>> = {
  'ZooKeeper session': zookeeper,
  'etcd lease': etcdHolder,
  'etcd watch': etcdWatcher,
  'Consul session': consul,
};

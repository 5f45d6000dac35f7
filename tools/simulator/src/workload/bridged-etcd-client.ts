import { etcdApi } from '@lockstep/adapter-etcd';
import type { EtcdConnection } from '../adapters/etcd-connection.ts';
import type { BridgedLock } from '../invariants/bridged-locks.ts';
import { isEtcdMirror } from '../invariants/bridged-places.ts';
import { pickBridgedLock } from './bridge-operator.ts';
import { bytes, EtcdProtocolClient, textOf } from './etcd-protocol-client.ts';

interface EtcdAttempt {
  readonly lock: BridgedLock;
  readonly lease: bigint;
  readonly key: string;
  holds: boolean;
}

const GONE = 'requested lease not found';
const NO_RANGE = Buffer.alloc(0);
const PLAIN = { lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false };

/**
 * Contends for a bridged lock like etcd's Mutex, or through the Lock service: the oldest key under
 * the prefix holds the lock. The client never renews its lease, so a long wait ends by expiry.
 */
export class BridgedEtcdClient extends EtcdProtocolClient {
  #attempt: EtcdAttempt | undefined;

  protected use(connection: EtcdConnection): void {
    const attempt = this.#attempt;
    const lock = attempt?.lock ?? pickBridgedLock(this.context);
    if (lock === undefined) this.done();
    else if (attempt === undefined) this.#grant(connection, lock);
    else if (attempt.holds || this.context.stream.chance(0.03)) this.#end(connection, attempt);
    else this.#look(connection, attempt);
  }

  #grant(connection: EtcdConnection, lock: BridgedLock): void {
    const { stream } = this.context;
    const request = { TTL: stream.between(2, 4), ID: 0n };
    connection.unary(etcdApi.LEASE.grant, request, (error, response) => {
      this.expect('grant', error);
      if (response === undefined || connection.isOver) this.done();
      else if (stream.chance(0.3)) this.#lock(connection, lock, response.ID);
      else this.#enter(connection, lock, response.ID);
    });
  }

  #lock(connection: EtcdConnection, lock: BridgedLock, lease: bigint): void {
    connection.unary(etcdApi.LOCK.lock, { name: bytes(lock.name), lease }, (error, response) => {
      this.expect('lock', error, 'session is expired', 'lease');
      if (response !== undefined) {
        this.#attempt = { lock, lease, key: textOf(response.key), holds: true };
        lock.told(this.#attempt.key);
        this.count('bridged lock taken: etcd Lock');
      }
      this.done();
    });
  }

  #enter(connection: EtcdConnection, lock: BridgedLock, lease: bigint): void {
    const owner = this.unique();
    const key = `${lock.name}/${lease.toString(16)}`;
    const request = {
      compare: [{ result: 0, target: 1, key: bytes(key), createRevision: 0, rangeEnd: NO_RANGE }],
      success: [{ requestPut: { ...PLAIN, key: bytes(key), value: bytes(owner), lease } }],
      failure: [],
    };
    this.#attempt = { lock, lease, key, holds: false };
    connection.unary(etcdApi.KV.txn, request as never, (error) => {
      this.expect('txn', error, GONE);
      this.done(0);
    });
  }

  #look(connection: EtcdConnection, attempt: EtcdAttempt): void {
    const { lock, key } = attempt;
    const request = { key: bytes(`${lock.name}/`), rangeEnd: bytes(`${lock.name}0`) };
    connection.unary(etcdApi.KV.range, request, (error, response) => {
      this.expect('range', error);
      const kvs = response?.kvs ?? [];
      const token = kvs.find((kv) => textOf(kv.key) === key)?.createRevision;
      if (token === undefined) {
        if (response !== undefined) this.#attempt = undefined;
      } else if (kvs.every((kv) => kv.createRevision >= token)) {
        attempt.holds = true;
        lock.told(key, token);
        this.count('bridged lock taken: etcd Mutex');
      }
      const mirror = kvs.map((kv) => textOf(kv.key)).find(isEtcdMirror);
      const tampers = mirror !== undefined && this.context.stream.chance(0.1);
      if (tampers && !connection.isOver) this.#tamper(connection, mirror);
      else this.done(60);
    });
  }

  /** Tries to change or delete a mirror, which must fail. */
  #tamper(connection: EtcdConnection, mirror: string): void {
    const { stream, world, name } = this.context;
    const key = bytes(mirror);
    const change = stream.pick([
      { requestPut: { ...PLAIN, key, value: bytes(name) } },
      { requestDeleteRange: { key, rangeEnd: NO_RANGE, prevKv: false } },
    ]);
    const exists = { result: 1, target: 1, key, createRevision: 0, rangeEnd: NO_RANGE };
    const request = { compare: [exists], success: [change], failure: [] };
    connection.unary(etcdApi.KV.txn, request as never, (error, response) => {
      this.expect('txn', error, 'permission denied');
      if (response?.succeeded) world.fail('MirrorsMatch', `${name} has changed ${mirror}`);
      this.done();
    });
  }

  /** Unlocks, revokes its lease, or vanishes. */
  #end(connection: EtcdConnection, { key, lease }: EtcdAttempt): void {
    this.#attempt = undefined;
    const draw = this.context.stream.below(100);
    if (draw < 5) this.done();
    else if (draw < 30) {
      connection.unary(etcdApi.LEASE.revoke, { ID: lease }, (error) => {
        this.expect('revoke', error, GONE);
        this.done();
      });
    } else {
      connection.unary(etcdApi.KV.deleteRange, { key: bytes(key) }, (error) => {
        this.expect('delete', error);
        this.done();
      });
    }
  }
}

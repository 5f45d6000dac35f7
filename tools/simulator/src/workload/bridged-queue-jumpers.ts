// These clients ignore a bridge's queue, and hold once their record exists.
import { etcdApi } from '@lockstep/adapter-etcd';
import { ErrorCode, OpCode } from '@lockstep/adapter-zookeeper';
import type { EtcdConnection } from '../adapters/etcd-connection.ts';
import { QUEUE_JUMPER } from '../invariants/bridged-places.ts';
import { pickBridgedLock } from './bridge-operator.ts';
import { bytes, EtcdProtocolClient } from './etcd-protocol-client.ts';
import type { ZooKeeperReply } from './zookeeper-connection.ts';
import { bodies, Flags } from './zookeeper-requests.ts';
import { ZooKeeperSession } from './zookeeper-session.ts';

const PAUSE_MS = 400;

/** Creates one key if it is absent, as python-etcd3's lock and Patroni do. */
export class EtcdQueueJumper extends EtcdProtocolClient {
  protected use(connection: EtcdConnection): void {
    const lock = pickBridgedLock(this.context);
    if (lock === undefined) {
      this.done();
      return;
    }
    const key =
      lock.name + this.context.stream.pick(['', `/${QUEUE_JUMPER}`, `/write/${QUEUE_JUMPER}`]);
    connection.unary(etcdApi.LEASE.grant, { TTL: 2, ID: 0n }, (error, response) => {
      this.expect('grant', error);
      if (response === undefined || connection.isOver) this.done();
      else this.#take(connection, bytes(key), response.ID);
    });
  }

  #take(connection: EtcdConnection, key: Buffer, lease: bigint): void {
    const put = { key, value: key, lease, prevKv: false, ignoreValue: false, ignoreLease: false };
    const absent = { result: 0, target: 1, key, createRevision: 0, rangeEnd: Buffer.alloc(0) };
    const request = { compare: [absent], success: [{ requestPut: put }], failure: [] };
    connection.unary(etcdApi.KV.txn, request as never, (error, response) => {
      this.expect('txn', error, 'permission denied', 'requested lease not found');
      if (error?.message.includes('permission denied')) this.count('queue jumper refused: etcd');
      if (!response?.succeeded) this.done(PAUSE_MS);
      else
        this.later(this.context.stream.exponential(PAUSE_MS), () => this.#end(connection, lease));
    });
  }

  #end(connection: EtcdConnection, lease: bigint): void {
    if (connection.isOver) this.done();
    else connection.unary(etcdApi.LEASE.revoke, { ID: lease }, () => this.done(PAUSE_MS));
  }
}

/** Creates a child under a name that the bridge does not know. */
export class ZooKeeperQueueJumper extends ZooKeeperSession {
  /** Set while it may have a node, also after a lost reply. */
  #path: string | undefined;
  readonly #pause = (): void => this.done(PAUSE_MS);

  protected use(): void {
    const lock = this.#path === undefined ? pickBridgedLock(this.context) : undefined;
    if (this.#path !== undefined) this.#leave(this.#path);
    else if (lock === undefined) this.done();
    else this.#enter(`/${lock.name}/${QUEUE_JUMPER}_${this.unique()}`);
  }

  protected override expired(): void {
    this.#path = undefined;
  }

  #enter(path: string): void {
    this.#path = path;
    const created = ({ error }: ZooKeeperReply): void => {
      if (error === ErrorCode.NoAuth) this.count('queue jumper refused: ZooKeeper');
      if (error !== ErrorCode.Ok) this.#path = undefined;
      this.#pause();
    };
    this.ask(OpCode.Create, bodies.create(path, '', Flags.Ephemeral), created, this.#pause);
  }

  #leave(path: string): void {
    const deleted = (): void => {
      this.#path = undefined;
      this.#pause();
    };
    this.ask(OpCode.Delete, bodies.delete(path, -1), deleted, this.#pause);
  }
}

import type { MemberReplica } from '@lockstep/replica';
import type { Defects } from '../defects.ts';
import type { SimNode } from '../node.ts';
import type { Oracle } from '../oracle.ts';
import type { Stream } from '../seed.ts';
import { isCalm, type Settings } from '../settings.ts';
import type { World } from '../world.ts';
import { BridgeOperator } from './bridge-operator.ts';
import { BridgedEtcdClient } from './bridged-etcd-client.ts';
import { EtcdQueueJumper, ZooKeeperQueueJumper } from './bridged-queue-jumpers.ts';
import { BridgedRedisClient } from './bridged-redis-client.ts';
import { BridgedZooKeeperClient } from './bridged-zookeeper-client.ts';
import { CarelessClient } from './careless-client.ts';
import { type Client, type ClientContext, WaitTable } from './client.ts';
import { ConsulBridgeClient } from './consul-bridge-client.ts';
import { ConsulDataClient } from './consul-data-client.ts';
import { ConsulLockClient } from './consul-lock-client.ts';
import { ConsulWatcher } from './consul-watcher.ts';
import { DatabaseTenant } from './database-tenant.ts';
import { DeposedReads } from './deposed-reads.ts';
import { EtcdClient } from './etcd-client.ts';
import { EtcdDataClient } from './etcd-data-client.ts';
import { EtcdLockClient } from './etcd-lock-client.ts';
import { EtcdWatcher } from './etcd-watcher.ts';
import { PROTOCOLS } from './plain-connection.ts';
import { OpenMembers, type ProtocolClient, type ProtocolContext } from './protocol-client.ts';
import { RedisClient } from './redis-client.ts';
import { RedisLockClient } from './redis-lock-client.ts';
import { RedisDataClient, RedisScriptClient } from './redis-protocol-client.ts';
import { RedisRepeatingClient } from './redis-repeating-client.ts';
import { RedisSubscriber } from './redis-subscriber.ts';
import { RedisSubscriberCounter } from './redis-subscriber-counter.ts';
import { RenewingClient } from './renewing-client.ts';
import { SilentHolder } from './silent-holder.ts';
import { actingForTenants, TenantOperator } from './tenant-operator.ts';
import { OpenSessions, ZooKeeperClient } from './zookeeper-client.ts';
import { ZooKeeperLockClient } from './zookeeper-lock-client.ts';
import { ZooKeeperTreeClient } from './zookeeper-tree-client.ts';

/** All clients of a run. */
export class Workload {
  readonly waits = new WaitTable();
  readonly members: OpenMembers;
  readonly #clients: Client[] = [];
  readonly #protocolClients: ProtocolClient[];
  readonly #deposedReads: DeposedReads;
  #stopped = false;

  readonly #world: World;
  readonly #oracle: Oracle;
  readonly #settings: Settings;
  readonly #sessions = new OpenSessions();

  constructor(
    world: World,
    oracle: Oracle,
    nodes: readonly SimNode[],
    settings: Settings,
    defects: Defects = {},
  ) {
    this.#world = world;
    this.#oracle = oracle;
    this.#settings = settings;
    this.#deposedReads = new DeposedReads(world, oracle, nodes);
    for (const node of nodes) this.#clients.push(...this.#clientsOf(node));
    const members = new OpenMembers(world, settings, oracle, defects);
    this.#protocolClients = this.#createProtocolClients(members);
    this.members = members;
    oracle.openings.push((node, replica) => {
      this.#follow(node, replica);
      members.opened(node, replica);
    });
  }

  /** Adds clients for a member that has joined. */
  join(node: SimNode): void {
    const clients = this.#clientsOf(node);
    this.#clients.push(...clients);
    if (!this.#stopped) for (const client of clients) client.start();
  }

  #clientsOf(node: SimNode): Client[] {
    const { clientsPerNode, thinkMs, compactsAutomatically, hasTenants } = this.#settings;
    const clients: Client[] = [];
    const anonymous = 3 * clientsPerNode;
    for (let i = 0; i < anonymous + (hasTenants ? 3 : 0); i++) {
      const name = `${node.id}-${i}`;
      const context: ClientContext = {
        world: this.#world,
        oracle: this.#oracle,
        node,
        stream: this.#world.stream(`client:${name}`),
        thinkMs,
        compactsAutomatically,
        name,
        waits: this.waits,
        ...(i >= anonymous && {
          principal: actingForTenants(this.#world.stream(`tenant:${name}`)),
        }),
      };
      if (i % 3 === 0) clients.push(new EtcdClient(context));
      else if (i % 3 === 1) clients.push(new ZooKeeperClient(context, this.#sessions));
      else clients.push(new RedisClient(context));
    }
    return clients;
  }

  #createProtocolClients(members: OpenMembers): ProtocolClient[] {
    const [world, oracle, settings] = [this.#world, this.#oracle, this.#settings];
    const context = (name: string): ProtocolContext => {
      const stream = world.stream(`client:${name}`);
      return { world, oracle, settings, members, stream, name };
    };
    const clients: ProtocolClient[] = [];
    for (let i = 0; i < settings.scriptClients; i++) {
      clients.push(new RedisScriptClient(context(`script${i}`)));
      clients.push(new RedisSubscriber(context(`listener${i}`), true));
    }
    for (let i = 0; i < settings.adapterClients; i++) {
      clients.push(new RedisDataClient(context(`data${i}`)));
      clients.push(new RedisLockClient(context(`lock${i}`)));
      clients.push(new ZooKeeperTreeClient(context(`tree${i}`)));
      clients.push(new ZooKeeperLockClient(context(`recipe${i}`)));
      clients.push(new EtcdDataClient(context(`kv${i}`)));
      clients.push(new EtcdLockClient(context(`mutex${i}`)));
      clients.push(new EtcdWatcher(context(`watcher${i}`)));
      clients.push(new RedisSubscriber(context(`ear${i}`), world.seed % 2 === 0));
    }
    const repeating = settings.adapterClients > 0 ? (settings.repeatingClients ?? 0) : 0;
    for (let i = 0; i < repeating; i++) {
      clients.push(new RedisRepeatingClient(context(`repeater${i}`)));
    }
    if (repeating > 0) clients.push(new RedisSubscriberCounter(context('counter')));
    const bridged = settings.bridgedClients ?? 0;
    for (let i = 0; i < bridged; i++) {
      clients.push(new BridgedEtcdClient(context(`be${i}`)));
      clients.push(new BridgedZooKeeperClient(context(`bz${i}`)));
      clients.push(new BridgedRedisClient(context(`br${i}`)));
    }
    if (bridged > 0) {
      clients.push(new BridgedRedisClient(context(`br${bridged}`)));
      clients.push(new BridgeOperator(context('operator')));
    }
    if (bridged > 0 && settings.hasVariedBridges) {
      clients.push(new EtcdQueueJumper(context('es')), new ZooKeeperQueueJumper(context('zs')));
      clients.push(new BridgedZooKeeperClient(context(`bz${bridged}`)));
      for (const name of ['bs0', 'bs1']) clients.push(new BridgedRedisClient(context(name), true));
    }
    const consul = settings.consulClients ?? 0;
    for (let i = 0; i < consul; i++) clients.push(new ConsulDataClient(context(`cd${i}`)));
    for (let i = 0; i < 2 * consul; i++) {
      clients.push(new ConsulLockClient(context(`cl${i}`)));
      clients.push(new ConsulWatcher(context(`cw${i}`)));
    }
    if (consul > 0) clients.push(new ConsulBridgeClient(context('cb')));
    if (settings.hasTenants) clients.push(new TenantOperator(context('tenants')));
    if (settings.hasTenants && settings.hasDatabaseTenant) {
      clients.push(new DatabaseTenant(context('database')));
    }
    if (settings.carelessClients && settings.checksSharing)
      clients.push(new SilentHolder(context('silent')));
    for (let i = 0; i < (settings.carelessClients ?? 0); i++) {
      clients.push(new CarelessClient(context(`careless${i}`)));
      for (const protocol of PROTOCOLS) {
        clients.push(new RenewingClient(context(`${protocol}-renewer${i}`), protocol));
      }
    }
    return clients;
  }

  start(): void {
    this.#deposedReads.start();
    for (const client of [...this.#clients, ...this.#protocolClients]) client.start();
    if (this.#protocolClients.length > 0) this.#breakConnections(this.#world.stream('resets'));
  }

  /** Now and then the network breaks the clients' connections to a member. */
  #breakConnections(stream: Stream): void {
    this.#world.after(stream.exponential(3_000_000), undefined, 'reset', () => {
      if (this.#stopped) return;
      if (!isCalm(this.#world, this.#settings)) this.members.reset(stream);
      this.#breakConnections(stream);
    });
  }

  stop(): void {
    this.#stopped = true;
    this.#deposedReads.stop();
    for (const client of [...this.#clients, ...this.#protocolClients]) client.stop();
  }

  /** Clients that still wait for an answer. */
  get busy(): number {
    const all = [...this.#clients, ...this.#protocolClients];
    return all.filter((client) => client.busy).length;
  }

  /** Call when the cluster is at rest: clients check that they have missed nothing. */
  settled(): void {
    this.#oracle.promises.realTime.settled();
    for (const client of this.#protocolClients) client.settled();
  }

  /** Clients stop keeping leases and sessions alive. */
  release(): void {
    for (const client of this.#protocolClients) client.release();
  }

  /** Passes the results of a member's waiters to their queued clients. */
  #follow(node: SimNode, replica: MemberReplica): void {
    const { life } = node;
    node.onEnd(() => this.waits.drop(node.id, false));
    replica.subscribe({
      idle: true,
      transaction: ({ events }) => {
        if (!life.alive) return;
        for (const event of events) {
          if (event.kind !== 'waiter' || event.waiter.origin !== node.id) continue;
          const { incarnation, request } = event.waiter;
          this.waits.ended(`${node.id}/${incarnation}/${request}`, event.result);
        }
      },
      skipped: () => {
        if (life.alive) this.waits.drop(node.id, true);
      },
    });
  }
}

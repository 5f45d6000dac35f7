import { ConsulApi } from '@lockstep/adapter-consul';
import {
  DEFAULT_SETTINGS,
  EtcdServer,
  type EtcdServerSettings,
  LeaderMonitor,
  routes,
  WatchHub,
  WorkRunner,
} from '@lockstep/adapter-etcd';
import { RedisServer } from '@lockstep/adapter-redis';
import { resolveSettings, ZookeeperServer } from '@lockstep/adapter-zookeeper';
import type { Clock, Random, Scheduler } from '@lockstep/model';
import type { Clients, Replica } from '@lockstep/replica';
import { schedulerOf } from '../clock.ts';
import type { SimNode } from '../node.ts';
import type { Stream } from '../seed.ts';
import type { Settings } from '../settings.ts';
import type { Life, World } from '../world.ts';
import { type ConsulAnswer, ConsulRequest } from './consul-request.ts';
import { EtcdConnection, type EtcdEndpoint } from './etcd-connection.ts';
import { type ClientEnd, type ServerEnd, SimSocket } from './socket.ts';

interface Ports {
  readonly clock: Clock;
  readonly random: Random;
  readonly scheduler: Scheduler;
}

/** The unit of ZooKeeper's session timeouts. The minimum timeout is two ticks. */
const TICK_MS = 500;

/** The adapters of one process, composed as in production, on simulated connections. */
export class MemberAdapters {
  readonly node: SimNode;
  readonly #world: World;
  readonly #life: Life;
  readonly #stream: Stream;
  readonly #meanUs: number;
  readonly #redis: RedisServer;
  readonly #zookeeper: ZookeeperServer;
  readonly #etcd: EtcdEndpoint;
  readonly #consul: ConsulApi;
  readonly #clients: Clients;
  readonly #open = new Set<SimSocket | EtcdConnection>();

  constructor(world: World, settings: Settings, node: SimNode, replica: Replica) {
    this.node = node;
    this.#world = world;
    this.#life = node.life;
    this.#stream = world.stream(`doors:${node.id}:${node.starts}`);
    this.#meanUs = settings.weather.meanUs;
    const ports: Ports = {
      clock: node.clock.clockOf(node.life),
      random: world.stream(`door-random:${node.id}:${node.starts}`),
      scheduler: schedulerOf(world, node.life),
    };
    const { electionMs } = settings;
    this.#redis = new RedisServer({
      replica,
      ...ports,
      password: '',
      port: 6379,
      clientsMax: 1000,
      log: () => {},
    });
    const options = {
      replica,
      ...ports,
      address: '127.0.0.1:2181',
      tickMs: TICK_MS,
      sessionTimeoutMinMs: 2 * TICK_MS,
      electionTimeoutMs: electionMs,
      reapIntervalMs: 1000,
    };
    this.#zookeeper = new ZookeeperServer(resolveSettings(options, ports.scheduler, 2181));
    const etcd = { ...DEFAULT_SETTINGS, electionTimeoutMs: electionMs };
    this.#etcd = etcdEndpoint(replica, ports, { ...etcd, watchProgressIntervalMs: 500 });
    this.#clients = replica.clients;
    this.#consul = new ConsulApi({ replica, ...ports, datacenter: 'dc1', sessionTtlMinMs: 100 });
    // The stories have few jobs, so for half of the seeds one order makes a burst.
    const ordersAhead = world.seed % 2 === 0 ? 1 : undefined;
    if (settings.work) new WorkRunner({ replica, clock: ports.clock, ordersAhead });
    node.onEnd(() => this.#lost());
  }

  get isOpen(): boolean {
    return this.#life.alive && this.node.isUp;
  }

  connectRedis(client: ClientEnd): SimSocket {
    return this.#connect(client, (socket) => this.#redis.accept(socket));
  }

  connectZooKeeper(client: ClientEnd): SimSocket {
    return this.#connect(client, (socket) =>
      this.#zookeeper.accept({
        address: '127.0.0.1',
        port: socket.port,
        write: (chunks) => socket.write(chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks)),
        end: () => socket.end(),
        destroy: () => socket.destroy(),
        pause: () => socket.pause(),
        resume: () => socket.resume(),
        unsentBytes: () => socket.unsentBytes(),
      }),
    );
  }

  connectEtcd(closed: () => void): EtcdConnection {
    const context = { world: this.#world, stream: this.#stream, life: this.#life };
    const connection = new EtcdConnection({ ...context, meanUs: this.#meanUs }, this.#etcd, closed);
    this.#open.add(connection);
    return connection;
  }

  askConsul(line: string, body: string, answered: (answer: ConsulAnswer) => void): ConsulRequest {
    const context = {
      world: this.#world,
      stream: this.#stream,
      life: this.#life,
      api: this.#consul,
      clients: this.#clients,
    };
    return new ConsulRequest({ ...context, meanUs: this.#meanUs }, line, body, answered);
  }

  /** Breaks all client connections. The member keeps running. */
  reset(): void {
    for (const one of this.#open) {
      if (!one.isOver) one.reset();
    }
    this.#open.clear();
  }

  #connect(client: ClientEnd, serve: (socket: SimSocket) => ServerEnd | undefined): SimSocket {
    const socket = new SimSocket(this.#world, this.#stream, this.#life, this.#meanUs, client);
    this.#open.add(socket);
    if (this.#open.size > 200) this.#sweep();
    const accept = (): void => {
      socket.server = serve(socket);
    };
    // The kernel accepts a connection for a frozen process, which sees it after the thaw.
    if (this.#life.readsClientsFromUs <= this.#world.nowUs) accept();
    else this.#world.after(0, this.#life, 'pipe', accept);
    return socket;
  }

  #sweep(): void {
    for (const one of this.#open) if (one.isOver) this.#open.delete(one);
  }

  #lost(): void {
    for (const one of this.#open) one.lost();
    this.#open.clear();
  }
}

function etcdEndpoint(replica: Replica, ports: Ports, settings: EtcdServerSettings): EtcdEndpoint {
  const hub = new WatchHub(replica);
  const server = new EtcdServer(replica, ports, settings, hub);
  const monitor = new LeaderMonitor(server);
  return {
    server,
    monitor,
    routes: new Map(routes(server).map((route) => [route.rpc.path, route])),
  };
}

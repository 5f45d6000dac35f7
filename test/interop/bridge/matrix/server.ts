// The server's side of the matrix: bridges, its view of a lock, and a plain contender and a reader
// of tokens for each protocol.
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { LOCK } from '../../../../packages/adapter-etcd/src/wire/api.ts';
import type { LockTable } from '../../../../packages/admin/src/index.ts';
import type { Member } from '../../../support/cluster.ts';
import { Etcd } from '../../../support/etcd.ts';
import { Redis } from '../../../support/redis.ts';
import { BodyReader, body, Op, ZooKeeper } from '../../../support/zookeeper.ts';
import { type Hold, OPPONENTS, type Opponent, PROTOCOLS, type Protocol } from './contender.ts';

/** Where the clients of each protocol contend for one lock. */
export type Places = Readonly<Record<Protocol, string>>;
type LockRow = LockTable['locks'][number];

const HOUR_MS = 3_600_000;
const POLL_MS = 400;
const VIEW_MS = 100;
const EPHEMERAL_SEQUENTIAL = 3;
/** Go's Lock refuses a key with other flags. */
const LOCK_FLAGS = 0x2ddccbc058a50c18n;
/** In a node's stat, after czxid. */
const BYTES_BEFORE_OWNER = 36;

export const defaultPlaces = (name: string): Places => ({
  etcd: name,
  ZooKeeper: `/${name}`,
  Redis: name,
  Consul: `${name}/.lock`,
});

const oldest = (revisions: readonly number[]): number =>
  revisions.length === 0 ? Number.NaN : Math.min(...revisions);

function placeOf(protocol: Protocol, key: string): { protocol: string; location: string } {
  if (protocol !== 'Consul') return { protocol: protocol.toLowerCase(), location: key };
  const location = key.replace(/\/\.lock$/, '');
  return { protocol: location === key ? 'consul/key' : 'consul', location };
}

interface ZooKeeperRecipe {
  stem(uuid: string): string;
  holds(own: string, children: readonly string[]): boolean;
}

const curatorRank = (child: string): string => child.split('lock-').at(-1)!;

const ZOOKEEPER_RECIPES: Readonly<Record<'kazoo' | 'Curator', ZooKeeperRecipe>> = {
  // It sees only names of its own kind.
  kazoo: {
    stem: (uuid) => `${uuid.replaceAll('-', '')}__lock__`,
    holds: (own, children) =>
      !children.some((child) => /__lock__\d{10}$/.test(child) && child.slice(-10) < own.slice(-10)),
  },
  // It sorts all names. Of two with one rank, the one that is listed first holds.
  Curator: {
    stem: (uuid) => `_c_${uuid}-lock-`,
    holds: (own, children) =>
      own === children.reduce((a, b) => (curatorRank(b) < curatorRank(a) ? b : a)),
  },
};

interface Clients {
  readonly etcd: Etcd;
  readonly zookeeper: ZooKeeper;
  readonly redis: Redis;
}

export class Server {
  readonly #member: Member;
  readonly #consul: string;
  readonly #clients: Clients;
  readonly #signal: AbortSignal;
  /** By the path of the node that they watch. */
  readonly #watchers = new Map<string, () => void>();
  #nextView: Promise<LockTable> | undefined;

  private constructor(member: Member, consul: string, clients: Clients, signal: AbortSignal) {
    this.#member = member;
    this.#consul = consul;
    this.#clients = clients;
    this.#signal = signal;
    const { zookeeper } = clients;
    zookeeper.onEvent = (event) => {
      const reader = new BodyReader(event.body);
      reader.skip(8);
      this.#watchers.get(reader.text())?.();
    };
    const pings = setInterval(
      () => zookeeper.write(zookeeper.encode(Op.ping, body.none()).frame),
      2000,
    );
    signal.addEventListener('abort', () => {
      clearInterval(pings);
      for (const client of Object.values(clients)) client.close();
    });
  }

  static async connect(member: Member, consul: string, signal: AbortSignal): Promise<Server> {
    const { ports } = member;
    const zookeeper = await ZooKeeper.open(ports.zookeeper, 40_000);
    const clients = { etcd: new Etcd(ports.etcd), zookeeper, redis: await Redis.open(ports.redis) };
    return new Server(member, consul, clients, signal);
  }

  /** The places of the library, and those of its opponent where they differ. */
  async bridge(name: string, own: Places, opponents: Places = own): Promise<void> {
    const places = PROTOCOLS.flatMap((protocol) =>
      [...new Set([own[protocol], opponents[protocol]])].map((key) => placeOf(protocol, key)),
    );
    await this.admin('bridges', { action: 'add', name, places });
  }

  /** Calls a route under `/api`, with POST if there is a body. */
  async admin<T>(path: string, sent?: object): Promise<T> {
    const headers = { 'content-type': 'application/json' };
    const init = sent && { method: 'POST', headers, body: JSON.stringify(sent) };
    const response = await fetch(`http://127.0.0.1:${this.#member.ports.admin}/api/${path}`, init);
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
    return (await response.json()) as T;
  }

  /** Writes unrelated data beside a lock, and also below it. */
  async putNear(protocol: Protocol, name: string, isAlsoBelow: boolean): Promise<void> {
    const { etcd, zookeeper, redis } = this.#clients;
    const stem = name.replace(/\/\.lock$/, '');
    for (const key of [`${stem}-settings`, ...(isAlsoBelow ? [`${stem}/settings`] : [])]) {
      if (protocol === 'etcd')
        await etcd.put(key, 'data', HOUR_MS, await etcd.grant(3600, HOUR_MS));
      else if (protocol === 'ZooKeeper') await zookeeper.call(Op.create, body.create(key, 'data'));
      else if (protocol === 'Redis') await redis.call('SET', key, 'data', 'PX', HOUR_MS);
      else await this.#put(`kv/${key}`);
    }
  }

  /** The lock's row of `lockstep locks`, read after this call. All callers share one request. */
  async view(name: string): Promise<LockRow | undefined> {
    this.#nextView ??= sleep(VIEW_MS).then(() => {
      this.#nextView = undefined;
      return this.#member.locks();
    });
    return (await this.#nextView).locks.find((row) => row.door === 'bridge' && row.name === name);
  }

  async acquire(opponent: Opponent, places: Places): Promise<Hold> {
    const place = places[OPPONENTS[opponent]];
    switch (opponent) {
      case 'etcd':
        return this.#etcdLock(place);
      case 'kazoo':
      case 'Curator':
        return this.#zookeeperLock(place, ZOOKEEPER_RECIPES[opponent]);
      case 'Redis':
        return this.#redisLock(place);
      case 'Consul':
        return this.#consulLock(place);
    }
  }

  /** The holder's token, read where the guide tells this protocol's clients to. */
  async token(protocol: Protocol, places: Places): Promise<number> {
    const place = places[protocol];
    switch (protocol) {
      case 'etcd': {
        const { kvs } = await this.#clients.etcd.prefix(place);
        const contenders = kvs.filter(({ lease }) => lease !== 0n);
        return oldest(contenders.map(({ createRevision }) => Number(createRevision)));
      }
      case 'ZooKeeper':
        return oldest(await this.#czxidsOfEphemerals(place));
      case 'Redis':
        return Number(await this.#clients.redis.call('FENCE', place));
      case 'Consul': {
        const response = await fetch(`http://${this.#consul}/v1/kv/${place}?consistent`);
        await response.text();
        return Number(response.headers.get('x-lockstep-token'));
      }
    }
  }

  async #czxidsOfEphemerals(parent: string): Promise<number[]> {
    const { zookeeper } = this.#clients;
    const czxids: number[] = [];
    for (const child of await zookeeper.children(parent)) {
      const reply = await zookeeper.call(Op.exists, body.read(`${parent}/${child}`));
      if (reply.error !== 0) continue;
      const stat = new BodyReader(reply.body);
      const czxid = stat.long();
      stat.skip(BYTES_BEFORE_OWNER);
      if (stat.long() !== 0n) czxids.push(Number(czxid));
    }
    return czxids;
  }

  async #etcdLock(name: string): Promise<Hold> {
    const { etcd } = this.#clients;
    const lease = await etcd.grant(HOUR_MS / 1000, HOUR_MS);
    await etcd.call(LOCK.lock, { name: Buffer.from(name), lease }, HOUR_MS);
    return { release: () => etcd.revoke(lease) };
  }

  async #zookeeperLock(parent: string, recipe: ZooKeeperRecipe): Promise<Hold> {
    const { zookeeper } = this.#clients;
    const stem = `${parent}/${recipe.stem(randomUUID())}`;
    const created = await zookeeper.call(Op.create, body.create(stem, '', EPHEMERAL_SEQUENTIAL));
    if (created.error !== 0) throw new Error(`ZooKeeper's error ${created.error}`);
    const path = new BodyReader(created.body).text();
    for (;;) {
      const changed = new Promise<void>((resolve) => this.#watchers.set(parent, resolve));
      const reply = await zookeeper.call(Op.getChildren, body.read(parent, true));
      if (recipe.holds(path.slice(parent.length + 1), new BodyReader(reply.body).strings())) break;
      await changed;
    }
    return { release: () => zookeeper.call(Op.delete, body.delete(path)) };
  }

  async #redisLock(key: string): Promise<Hold> {
    const { redis } = this.#clients;
    await this.#poll(async () => {
      const reply = await redis.call('SET', key, 'the other', 'NX', 'PX', HOUR_MS);
      if (reply instanceof Error) throw reply;
      return reply === 'OK';
    });
    return { release: () => redis.call('DEL', key) };
  }

  async #consulLock(key: string): Promise<Hold> {
    const { ID } = JSON.parse(await this.#put('session/create')) as { ID: string };
    const put = (verb: string) => this.#put(`kv/${key}?flags=${LOCK_FLAGS}&${verb}=${ID}`);
    await this.#poll(async () => (await put('acquire')).trim() === 'true');
    return { release: () => put('release') };
  }

  async #put(path: string): Promise<string> {
    const response = await fetch(`http://${this.#consul}/v1/${path}`, { method: 'PUT' });
    const text = await response.text();
    if (!response.ok) throw new Error(text);
    return text;
  }

  async #poll(attempt: () => Promise<boolean>): Promise<void> {
    while (!(await attempt())) await sleep(POLL_MS, undefined, { signal: this.#signal });
  }
}

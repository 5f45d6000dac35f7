// A member, and the kinds of holders that the joint-hold tests put on it.
import { once } from 'node:events';
import { type Client, connect } from '@lockstep/client';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { LOCK } from '../../packages/adapter-etcd/src/wire/api.ts';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { previousBuild } from '../support/previous-build.ts';
import { spawnTied } from '../support/processes.ts';
import { Redis } from '../support/redis.ts';
import { until } from '../support/until.ts';

export type Variables = Record<string, string>;

export const { main: PREVIOUS } = previousBuild();
export const isLinux = process.platform === 'linux';

export function start(words: string[], variables: Variables, main = MAIN) {
  const env = { PATH: process.env.PATH, ...variables };
  const child = spawnTied(process.execPath, [main, ...words], { env });
  const run = {
    child,
    stdout: '',
    stderr: '',
    exit: once(child, 'close').then(([code]) => code as number),
    async token() {
      const hasPrinted = () => run.stdout.includes('\n');
      await until(hasPrinted, 60_000, () => run.stderr);
      return Number(run.stdout.split('\n')[0]);
    },
  };
  child.stdout!.on('data', (chunk) => (run.stdout += chunk));
  child.stderr!.on('data', (chunk) => (run.stderr += chunk));
  return run;
}

/** The command prints its token, and holds until its input ends. */
export function hold(verb: string, name: string, variables: Variables, main = MAIN, ttl = '2m') {
  const job = ['sh', '-c', 'echo $LOCKSTEP_TOKEN; cat'];
  const run = start([...verb.split(' '), '--ttl', ttl, name, ...job], variables, main);
  onTestFinished(() => void run.child.kill('SIGKILL'));
  return run;
}

/** One member, and a client of each of its ports. */
export class Site {
  cluster!: Cluster;
  member!: Member;
  client!: Client;
  etcd!: Etcd;
  redis!: Redis;
  login: Variables = {};

  async start(flags: string[] = [], main?: string) {
    this.cluster = await Cluster.start(1, flags, { main });
    this.member = await this.cluster.leader();
    this.etcd = new Etcd(this.member.ports.etcd);
  }

  async connect(login: Variables = {}) {
    await this.disconnect();
    this.login = login;
    const { LOCKSTEP_SECRET: secret, LOCKSTEP_REDIS_PASSWORD: password = secret } = login;
    const endpoints = this.address('etcd');
    this.client = await connect({ endpoints, secret, timeout: 60_000, grace: 0 });
    this.redis = await Redis.open(this.member.ports.redis);
    if (password) expect(await this.redis.call('AUTH', password)).toBe('OK');
  }

  address(port: 'etcd' | 'redis' | 'admin') {
    return `127.0.0.1:${this.member.ports[port]}`;
  }

  /** The variables for one way of addressing. */
  at(way: Way): Variables {
    return {
      ...(way !== 'etcd' && { LOCKSTEP_REDIS: this.address('redis') }),
      ...(way !== 'redis' && { LOCKSTEP_ENDPOINTS: this.address('etcd') }),
      ...this.login,
    };
  }

  async admin(...words: string[]) {
    const run = start(words, { LOCKSTEP_ADMIN: this.address('admin') });
    expect(await run.exit, run.stdout + run.stderr).toBe(0);
    return run.stdout;
  }

  async addTenant(...words: string[]) {
    return { LOCKSTEP_SECRET: /lst_\w+/.exec(await this.admin('tenant', 'add', ...words))![0] };
  }

  /** It rises when a client begins to wait, in whichever protocol. */
  async claims(name: string) {
    const queue = (await this.redis.call('LOCK', 'QUEUE', name)) as unknown[];
    return queue.length + (await this.client.list(`${name}/`)).length;
  }

  /** Starts a contender, and returns once it is in a queue. */
  async queued<T>(name: string, begin: () => T): Promise<{ waiter: T }> {
    const before = await this.claims(name);
    const waiter = begin();
    await until(async () => (await this.claims(name)) > before, 60_000);
    return { waiter };
  }

  async disconnect() {
    this.redis?.close();
    await this.client?.close();
  }

  async stop() {
    await this.disconnect();
    this.etcd?.close();
    await this.cluster?.stop();
  }
}

export function useSite(flags: string[] = [], login?: (site: Site) => Promise<Variables>): Site {
  const site = new Site();
  beforeAll(async () => {
    await site.start(flags);
    await site.connect(await login?.(site));
  });
  afterAll(() => site.stop());
  return site;
}

type Way = 'redis' | 'etcd' | 'both';
export const PORTS = ['redis', 'etcd'] as const;

interface Held {
  readonly token: number;
  release(): Promise<unknown>;
}

/** Resolves when it holds the name. */
type Holder = (site: Site, name: string) => Promise<Held>;

export const command =
  (verb: string, way: Way, main?: string): Holder =>
  async (site, name) => {
    const run = hold(verb, name, site.at(way), main);
    async function release() {
      run.child.stdin!.end();
      expect(await run.exit, run.stderr).toBe(0);
    }
    return { token: await run.token(), release };
  };

export const acquire: Holder = async (site, name) => {
  const redis = await Redis.open(site.member.ports.redis);
  onTestFinished(() => redis.close());
  const { LOCKSTEP_SECRET: secret, LOCKSTEP_REDIS_PASSWORD: password = secret } = site.login;
  if (password) await redis.call('AUTH', password);
  const token = await redis.call('LOCK', 'ACQUIRE', name, 'worker', 'PX', 300_000, 'BLOCK', 0);
  return { token: token as number, release: () => redis.call('LOCK', 'RELEASE', name, 'worker') };
};

const setNx = ({ redis }: Site, name: string) =>
  redis.call('SET', name, 'poller', 'NX', 'PX', 300_000, 'FENCE') as Promise<number | null>;

export const HOLDERS: Record<string, Holder> = {
  'a library': (site, name) => site.client.lock(name, { ttl: 120_000 }),
  'LOCK ACQUIRE': acquire,
  async 'SET NX'(site, name) {
    let token: number | null = null;
    await until(async () => {
      token = await setNx(site, name);
      return token !== null;
    }, 60_000);
    return { token: token!, release: () => site.redis.call('DEL', name) };
  },
  async "etcd's Lock service"({ etcd, client }, name) {
    const lease = await etcd.grant(600);
    await etcd.call(LOCK.lock, { name: Buffer.from(name), lease });
    return { token: (await client.leader(name))!.token, release: () => etcd.revoke(lease) };
  },
  'the command at the etcd port': command('lock', 'etcd'),
  ...(PREVIOUS && {
    "the last release's lock": command('lock', 'both', PREVIOUS),
    "the last release's elect": command('elect', 'both', PREVIOUS),
  }),
};

export interface World {
  readonly what: string;
  readonly ways: readonly Way[];
  readonly flags?: string[];
  readonly login?: (site: Site) => Promise<Variables>;
  /** Holders that cannot log in. */
  readonly without?: RegExp;
  /** It runs while the command waits. */
  readonly meanwhile?: (site: Site) => Promise<void>;
}

/** The command takes turns with each kind of holder. */
export function testTurns({ ways, flags, login, without, meanwhile }: World): void {
  const site = useSite(flags, login);
  const others = Object.keys(HOLDERS).filter((other) => !without?.test(other));
  const rows = ways.flatMap((way, row) =>
    others.map((other, column) => [(row + column) % 2 ? 'elect' : 'lock', way, other] as const),
  );

  it.each(rows)('`%s` addressed by %s takes turns with %s', async (verb, way, other) => {
    const name = `pay/${verb}-${way}-${others.indexOf(other)}`;
    const running = new Set<string>();
    const tokens: number[] = [];
    async function turn(who: string, holder: Holder) {
      const held = await holder(site, name);
      expect([...running]).toEqual([]);
      running.add(who);
      tokens.push(held.token);
      return () => {
        running.delete(who);
        return held.release();
      };
    }

    const releaseFirst = await turn('first', HOLDERS[other]!);
    const { waiter: own } = await site.queued(name, () => turn('own', command(verb, way)));
    await meanwhile?.(site);
    await releaseFirst();
    const releaseOwn = await own;

    const token = tokens[1]!;
    expect(await site.redis.call('GUARD', name, token, 'SET', `${name}-state`, 'done')).toBe('OK');
    expect((await site.client.leader(name))?.token).toBe(token);
    expect(await setNx(site, name)).toBeNull();
    const next = () => turn('last', HOLDERS[other]!);
    const { waiter: last } =
      other === 'SET NX' ? { waiter: next() } : await site.queued(name, next);
    await releaseOwn();
    await (await last)();
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
    expect(tokens).toHaveLength(3);
  });
}

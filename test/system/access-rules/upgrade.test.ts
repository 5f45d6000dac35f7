// @module-tag release

// The set-ups that the manual recommends upgrade from the last release, and refuse no client.
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, statSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { MAIN } from '../../support/cluster.ts';
import { PREVIOUS, previousBuild, RELEASES } from '../../support/previous-build.ts';
import { ROOT } from '../../support/tarballs.ts';
import { TOOLS } from '../../support/tools.ts';
import { pass, until } from '../../support/until.ts';
import { consul, type Dial, etcd, http, redis, SERVED, TENANT, zookeeper } from './clients.ts';
import { HOSTS, hasMachines, startMachine } from './machine.ts';

const OLD = { main: previousBuild().main!, root: join(TOOLS, `previous-${PREVIOUS}`) };
const NEW = { main: MAIN, root: ROOT };
const HELM = join(TOOLS, 'helm/bin');
const NAMES = ['n1', 'n2', 'n3'];
const listOf = (scheme = '') => NAMES.map((name, i) => `${name}=${scheme}${HOSTS[i]}:2380`).join();

interface Client {
  /** The folder of its certificate. */
  readonly as: string;
  readonly port: number;
  readonly ask: (dial: Dial) => Promise<string>;
}

const get = (path: string) => async (dial: Dial) => {
  const { status, text } = await http(dial, `GET ${path}`);
  return status === 200 ? SERVED : `${status} ${text}`;
};

const APP = `clients/${TENANT}`;
const OF_A_TENANT: Record<string, Client> = {
  etcd: { as: APP, port: 2379, ask: etcd.fill! },
  zookeeper: { as: APP, port: 2281, ask: zookeeper.fill! },
  redis: { as: APP, port: 6380, ask: redis.fill! },
  consul: { as: APP, port: 8501, ask: consul.fill! },
  locks: { as: APP, port: 7070, ask: get('/locks') },
  metrics: { as: 'clients/prometheus', port: 7070, ask: get('/metrics') },
  snapshot: { as: 'admin', port: 7070, ask: get('/snapshot') },
};

interface SetUp {
  /** The words after `lockstep`, and the variables. `lockstep init` has written `c`. */
  member(name: string, host: string, root: string): [string[], NodeJS.ProcessEnv?];
  readonly clients: Record<string, Client>;
}

/** The pod's settings, with its own address for the wildcard, because all share one machine. */
function podOf(name: string, host: string, root: string): [string[], NodeJS.ProcessEnv] {
  const text = execFileSync('helm', ['template', 'lockstep', join(root, 'deploy/helm/lockstep')], {
    env: { ...process.env, PATH: HELM + delimiter + process.env.PATH },
    encoding: 'utf8',
  });
  const objects = parseAllDocuments(text).map((one) => one.toJS());
  const [pod] = objects.find(({ kind }) => kind === 'StatefulSet').spec.template.spec.containers;
  const fill = (word: string): string =>
    word
      .replace('$(POD)', name)
      .replace(/\$\(POD_HOST\)|\[::\]/, host)
      .replace(/\/etc\/member|\/var\/lib\/lockstep/, `c/${name}`);
  const own = pod.env.filter((one) => one.name.startsWith('LOCKSTEP_'));
  const env = {
    ...Object.fromEntries(own.map((one) => [one.name, fill(one.value)])),
    LOCKSTEP_CONFIG: join(root, 'deploy/docker.yaml'),
    LOCKSTEP_INITIAL_CLUSTER: listOf(),
  };
  return [pod.args.map(fill), env];
}

const etcdFlags = (name: string, host: string): string[] =>
  `serve --name=${name} --data-dir=c/${name}/data --initial-cluster=${listOf('https://')}
  --listen-peer-urls=https://${host}:2380 --initial-advertise-peer-urls=https://${host}:2380
  --listen-client-urls=https://${host}:2379 --advertise-client-urls=https://${host}:2379
  --cert-file=c/${name}/member.pem --key-file=c/${name}/member-key.pem
  --trusted-ca-file=c/${name}/client-ca.pem --client-cert-auth
  --peer-cert-file=c/${name}/member.pem --peer-key-file=c/${name}/member-key.pem
  --peer-trusted-ca-file=c/${name}/member-ca.pem --peer-client-cert-auth`.split(/\s+/);

const SET_UPS: Record<string, SetUp> = {
  '`lockstep init`': {
    member: (name) => [['serve', '--config', `c/${name}/lockstep.yaml`]],
    clients: OF_A_TENANT,
  },
  ...(existsSync(HELM) && { 'the chart': { member: podOf, clients: OF_A_TENANT } }),
  "etcd's TLS flags": {
    member: (name, host) => [etcdFlags(name, host)],
    clients: {
      etcd: OF_A_TENANT.etcd!,
      snapshot: { as: APP, port: 2379, ask: etcd.save! },
      health: { as: APP, port: 2379, ask: get('/health') },
    },
  },
};

/** All else that a client may get from a member that restarts: no connection, or no leader. */
const REFUSAL = /^(40[013] |-(DENIED|NOAUTH|NOPERM)|error -(102|115|124))/;

describe.runIf(hasMachines && OLD.main !== undefined)('an upgrade refuses no client of', () => {
  it.each(Object.entries(SET_UPS))('%s', { timeout: 600_000 }, async (_, setUp) => {
    const machine = await startMachine();
    const filesOf = (folder: string) => ({
      cert: join(machine.directory, 'c', folder, 'client.pem'),
      key: join(machine.directory, 'c', folder, 'client-key.pem'),
    });
    const lockstep = (...words: string[]) => machine.start([OLD.main, ...words]).succeeded();
    await lockstep('init', ...NAMES.map((name, i) => `${name}=${HOSTS[i]}`), '--dir=c');
    for (const name of [TENANT, 'prometheus']) await lockstep('init', 'client', name, '--dir=c');
    function start({ main, root }: typeof NEW, i: number, ...more: string[]) {
      const [words, env] = setUp.member(NAMES[i]!, HOSTS[i]!, root);
      return machine.start([main, ...words, ...more], env);
    }
    const members = NAMES.map((_, i) => start(OLD, i));
    for (const member of members) await member.printed(' is ready: ');
    if (setUp.clients === OF_A_TENANT) {
      const { cert, key } = filesOf('admin');
      const admin = [`--admin=https://${HOSTS[0]}:7070`, '--cacert=c/admin/ca.pem'];
      const login = [...admin, `--cert=${cert}`, `--key=${key}`];
      await lockstep('tenant', 'add', TENANT, ...login);
      await lockstep('tenant', 'set', TENANT, '--add-certificate', TENANT, ...login);
    }

    const latest = new Map<string, string>();
    const refusals = new Set<string>();
    let isRunning = true;
    const running = Object.entries(setUp.clients).map(async ([name, { as, port, ask }]) => {
      for (let turn = 0; isRunning; turn++, await pass(100)) {
        const host = HOSTS[turn % HOSTS.length]!;
        const answer = await ask(() =>
          machine.dial({ user: 'nobody', host, port, tls: filesOf(as) }),
        );
        latest.set(`${name} at ${host}`, answer);
        if (REFUSAL.test(answer)) refusals.add(`${name} at ${host}: ${answer}`);
      }
    });
    async function allAreServed(): Promise<void> {
      latest.clear();
      const served = () => [...latest.values()].filter((answer) => answer === SERVED).length;
      const count = running.length * HOSTS.length;
      await until(
        () => served() === count,
        120_000,
        () => [...latest].join('\n'),
      );
    }
    try {
      await allAreServed();
      // A member may not have had the tenant yet.
      refusals.clear();
      for (const [i, old] of members.entries()) {
        await old.stop();
        members[i] = start(NEW, i, `--max-feature-level=${RELEASES.at(-1)!.featureLevel}`);
        await members[i].printed(' is ready: ');
        await allAreServed();
      }
    } finally {
      isRunning = false;
      await Promise.all(running);
    }
    expect([...refusals]).toEqual([]);
    for (const member of members) expect(member.output()).not.toContain('Refused');

    const data = join(machine.directory, 'c/n1/data');
    const shared = ['.', ...readdirSync(data, { recursive: true, encoding: 'utf8' })].filter(
      (name) => (statSync(join(data, name), { throwIfNoEntry: false })?.mode ?? 0) & 0o077,
    );
    expect(shared).toEqual([]);
  });
});

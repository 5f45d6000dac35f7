// @module-tag search

// Three members of etcd, with TLS and authentication, are replaced by Lockstep, and the newest
// etcd then returns. No client is restarted.
import { execFileSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { describe, expect, it, onTestFinished } from 'vitest';
import { TestAuthority } from '../../../support/certificates.ts';
import { JVM_FLAGS } from '../../../support/java.ts';
import { issue, Scratch } from '../../../support/pki.ts';
import { freePorts } from '../../../support/ports.ts';
import { clientEnvironment, spawnTied } from '../../../support/processes.ts';
import { isLong } from '../../../support/rounds.ts';
import { TOOLS } from '../../../support/tools.ts';
import { until } from '../../../support/until.ts';
import { ETCD, ETCD_NEWEST, ETCDCTL } from '../../etcd-targets.ts';
import { isRoot, Node, PATRONI } from '../../patroni-node.ts';
import { KubeApi } from '../kube-api.ts';
import { GatewayWatcher } from './gateway-watcher.ts';
import { fingerprintIn, Machines, run } from './members.ts';

const PASSWORD = 'hush';
const PATIENCE_MS = 180_000;
const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';

/** A program that prints lines of the form `KIND TEXT`. */
function startProgram(program: string, args: readonly string[]) {
  const child = spawnTied(program, args, { stdio: 'pipe', env: clientEnvironment() });
  onTestFinished(() => void child.kill('SIGKILL'));
  const lines: string[] = [];
  for (const input of [child.stdout!, child.stderr!]) {
    createInterface({ input }).on('line', (line) => lines.push(line));
  }
  return {
    said: (kind: string): string[] =>
      lines
        .filter((line) => line.startsWith(`${kind} `))
        .map((line) => line.slice(kind.length + 1)),
    lastWords: (): string => lines.slice(-15).join('\n'),
    tell: (): void => void child.stdin!.write('\n'),
  };
}

async function certificates() {
  const scratch = new Scratch();
  onTestFinished(() => scratch.remove());
  const issuer = await issue('ca', { isCa: true });
  const make = async (name: string) => {
    const issued = await issue(name, { issuer, hosts: ['localhost', '127.0.0.1'] });
    return { issued, cert: scratch.file(issued.cert), key: scratch.file(issued.key) };
  };
  // etcd's gateway refuses a client certificate that has a common name.
  const [server, root, nameless] = [await make('server'), await make('root'), await make('')];
  const ca = scratch.file(issuer.pem);
  return { directory: scratch.directory, ca, caPem: issuer.pem, server, root, nameless };
}

describe.runIf(isLong).each([
  ['3.4', ETCD!],
  ['newest', ETCD_NEWEST!],
])('running clients of etcd %s', (_, program) => {
  it('go on through the move, and through a rollback to the newest etcd', async () => {
    const { directory, ca, caPem, server, root, nameless } = await certificates();
    const tls = ['', 'peer-'].flatMap((side) => [
      ...[`--${side}cert-file=${server.cert}`, `--${side}key-file=${server.key}`],
      ...[`--${side}trusted-ca-file=${ca}`, `--${side}client-cert-auth`],
    ]);
    const machines = await Machines.start(program, 3, [...tls, '--bcrypt-cost=4']);
    onTestFinished(() => machines.remove());
    const hosts = machines.all.map(({ port }) => `127.0.0.1:${port}`);
    const urls = hosts.map((host) => `https://${host}`).join();
    const etcdctl = async (endpoints: string, ...args: string[]): Promise<string> => {
      const files = [`--cacert=${ca}`, `--cert=${root.cert}`, `--key=${root.key}`];
      const ran = await run(ETCDCTL!, [`--endpoints=${endpoints}`, ...files, ...args]);
      expect(ran.ok, ran.output).toBe(true);
      return ran.output;
    };
    await etcdctl(urls, 'user', 'add', `root:${PASSWORD}`);
    await etcdctl(urls, 'auth', 'enable');

    const go = startProgram(join(TOOLS, 'etcd-move'), [
      urls,
      ca,
      nameless.cert,
      nameless.key,
      PASSWORD,
    ]);
    const source = fileURLToPath(new URL('./JetcdMove.java', import.meta.url));
    const classes = ['-cp', join(TOOLS, 'jetcd', '*')];
    const java = startProgram('java', [
      ...JVM_FLAGS,
      ...classes,
      source,
      urls,
      ca,
      root.cert,
      root.key,
    ]);
    const { cert, key } = nameless.issued;
    const target = { host: '127.0.0.1', port: machines.all[1]!.port, ca: caPem, cert, key };
    const gateway = new GatewayWatcher(target, PASSWORD);
    onTestFinished(() => gateway.close());

    cpSync(PATRONI, join(directory, 'patroni'), { recursive: true });
    const files = { cacert: ca, cert: nameless.cert, key: nameless.key };
    const etcd3 = { hosts, protocol: 'https', username: 'root', password: PASSWORD, ...files };
    // Patroni's default `ttl` and `retry_timeout`, and the `failsafe_mode` that the guide asks for.
    const timing = { ttl: 30, loop_wait: 1, retry_timeout: 10, failsafe_mode: true };
    const patroni = new Node('first', directory, { etcd3 }, await freePorts(2), timing);
    if (isRoot) execFileSync('chown', ['-R', 'postgres:postgres', directory]);
    patroni.outputMax = Number.POSITIVE_INFINITY;
    patroni.start();
    onTestFinished(() => patroni.kill());

    const authority = new TestAuthority();
    onTestFinished(() => authority.remove());
    const kube = await KubeApi.start(
      authority,
      [],
      [
        ...[`--etcd-servers=${urls}`, `--etcd-cafile=${ca}`],
        ...[`--etcd-certfile=${root.cert}`, `--etcd-keyfile=${root.key}`],
      ],
    );
    onTestFinished(() => kube.stop());
    const [created, watched]: [string[], string[]] = [[], []];
    await until(
      async () => (await kube.ask('GET', '/api/v1/namespaces/default')).status === 200,
      PATIENCE_MS,
    );
    kube.watch(
      `${CONFIG_MAPS}?watch=true&resourceVersion=0`,
      ({ type, object }) => watched.push(`${type} ${object.metadata?.name}`),
      () => watched.push('the watch has ended'),
    );
    await patroni.is('primary');
    const leaseOfPatroni = async () =>
      /"Lease" : \d+/.exec(await etcdctl(urls, 'get', '/service/shop/leader', '-w', 'fields'))![0];
    const lease = await leaseOfPatroni();

    /** Every client makes progress, has missed nothing, and holds what it held. */
    const check = async (stage: string): Promise<void> => {
      const [writes, turns] = [go.said('acknowledged').length, go.said('turn').length];
      const hasGoneOn = () =>
        go.said('acknowledged').length > writes + 20 && go.said('turn').length > turns + 3;
      const isOver = () => hasGoneOn() || go.said('wrong').length > 0;
      await until(isOver, PATIENCE_MS, () => `${stage}: ${go.lastWords()}`);
      expect(go.said('wrong')).toEqual([]);
      const acknowledged = go.said('acknowledged');
      const stored = (await etcdctl(urls, 'get', '/written/', '--prefix', '--keys-only')).match(
        /\S+/g,
      )!;
      expect(acknowledged.filter((one) => !stored.includes(one))).toEqual([]);
      const watchers = {
        go: () => go.said('event'),
        java: () => java.said('event'),
        gateway: () => gateway.keys,
      };
      for (const [name, events] of Object.entries(watchers)) {
        const describe = () => `${stage}, ${name}: ${go.lastWords()}\n${java.lastWords()}`;
        await until(() => events().includes(stored.at(-1)!), PATIENCE_MS, describe);
        expect(
          events()
            .filter((one) => one <= stored.at(-1)!)
            .sort(),
          name,
        ).toEqual(stored);
      }
      expect([...go.said('wrong'), ...go.said('rival'), ...gateway.cancellations]).toEqual([]);
      expect(go.said('leader')).toEqual(['first']);
      expect(await etcdctl(urls, 'get', '/java', '--prefix')).toContain(java.said('holds')[0]);

      const body = { metadata: { name: stage } };
      // A request that has timed out may have been applied.
      await until(
        async () => [201, 409].includes((await kube.ask('POST', CONFIG_MAPS, body)).status),
        PATIENCE_MS,
      );
      created.push(`ADDED ${stage}`);
      await expect.poll(() => watched, { timeout: 60_000 }).toEqual(created);
      const { output } = patroni;
      patroni.output = '';
      await until(
        () => patroni.output.includes('the leader with the lock'),
        PATIENCE_MS,
        () => output + patroni.output,
      );
      expect(output + patroni.output).not.toMatch(/demot/i);
      expect(await leaseOfPatroni()).toBe(lease);
    };
    await check('before');

    const note = (step: string): void => console.log(`${new Date().toJSON()} ${step}`);
    note('stopping etcd');
    await machines.stopEtcdUnseen();
    expect(go.said('wrong'), "etcd's own stop has failed a client").toEqual([]);
    note('restoring');
    const restored = await machines.restore();
    expect(restored.filter(({ ok }) => !ok)).toEqual([]);
    expect(new Set(restored.map(fingerprintIn)).size).toBe(1);
    note('starting Lockstep');
    await machines.startLockstep();
    note('Lockstep serves');
    await check('moved');

    // etcd 3.4 can end a Go client's watch after a rollback, as the guide says.
    if (program === ETCD_NEWEST) {
      await machines.rollBack((port, file) =>
        etcdctl(`https://127.0.0.1:${port}`, 'snapshot', 'save', file),
      );
      await check('back');
    }

    go.tell();
    await expect
      .poll(() => [...go.said('rival').sort(), ...go.said('leader')], { timeout: 60_000 })
      .toEqual(['election', 'mutex', 'first', 'second']);
  }, 1_200_000);
});

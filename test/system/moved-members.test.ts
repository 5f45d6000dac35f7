// @module-tag release

import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { ClusterStatus } from '@lockstep/admin';
import { expect, it, onTestFinished } from 'vitest';
import { TestAuthority } from '../support/certificates.ts';
import { Cluster, MAIN, Member } from '../support/cluster.ts';
import { freePorts } from '../support/ports.ts';
import { Relay } from '../support/relay.ts';

const RESOLVER = new URL('../support/cluster-dns.js', import.meta.url);
const PATIENT = { timeout: 60_000, interval: 100 };
/** Starts a member that passes no addresses on, because it sees no peer ask for them. */
const WITHOUT_LOCATIONS = `import { IncomingMessage } from 'node:http';
const { _addHeaderLine: add } = IncomingMessage.prototype;
IncomingMessage.prototype._addHeaderLine = function (name, ...rest) {
  if (name !== 'lockstep-locations') add.call(this, name, ...rest);
};
await import(${JSON.stringify(MAIN)});`;

const readiness = ({ ports }: Member, query = ''): Promise<string> =>
  fetch(`http://127.0.0.1:${ports.admin}/readyz${query}`).then((answer) => answer.text(), String);
const READY = /"ready": ?true/;

it('members without DNS entries are ready only once they have met', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-moved-'));
  const env = { NODE_OPTIONS: `--import=${RESOLVER}`, CLUSTER_DNS: join(directory, 'dns.json') };
  writeFileSync(env.CLUSTER_DNS, JSON.stringify({ 'n0.svc': '127.0.0.1' }));
  const free = await freePorts(6);
  const cluster = [0, 1, 2].map((i) => `n${i}=n${i}.svc:${free[i]}`).join();
  const members = [0, 1, 2].map((i) => {
    const ports = { peer: free[i], admin: free[i + 3], etcd: 0, zookeeper: 0, redis: 0 };
    const args = [
      ...['--name', `n${i}`, '--data-dir', join(directory, `n${i}`), '--initial-cluster', cluster],
      ...[
        '--listen-peer',
        `127.0.0.1:${ports.peer}`,
        '--advertise-peer',
        `n${i}.svc:${ports.peer}`,
      ],
      ...['--listen-admin', `127.0.0.1:${ports.admin}`],
      ...['etcd', 'zookeeper', 'redis'].flatMap((port) => [`--listen-${port}`, 'none']),
    ];
    return new Member(`n${i}`, ports, args, env);
  });
  onTestFinished(async () => {
    await Promise.all(members.map((member) => member.stop()));
    rmSync(directory, { recursive: true, force: true });
  });
  const [third, one, two] = members;
  const becomes = (member: Member, answer: RegExp, query = '') =>
    expect.poll(() => readiness(member, query), PATIENT).toMatch(answer);

  // This member has to lead, because only it reaches both others.
  third.main = join(directory, 'main.mjs');
  writeFileSync(third.main, WITHOUT_LOCATIONS);
  third.start();
  one.start();
  await becomes(one, READY);
  while ((await third.status())?.self.role !== 'leader') {
    await one.stop('SIGTERM');
    one.start();
    await becomes(one, READY);
  }
  two.start();
  await becomes(two, READY, '?exclude=non_learner');
  await becomes(two, /n1 is running, but has no peer connection/);
  await becomes(one, /n2 is running, but has no peer connection/);

  await third.stop('SIGTERM');
  third.main = one.main;
  third.start();
  for (const member of members) await becomes(member, READY);

  await third.stop();
  const answers: string[] = [];
  const hasNewLeader = async () => {
    answers.push(await readiness(one), await readiness(two));
    return answers.slice(-2).every((answer) => READY.test(answer));
  };
  await expect.poll(hasNewLeader, PATIENT).toBe(true);
  expect(answers.join()).not.toContain('n0 is running');
});

it.runIf(process.platform === 'linux')(
  '`status` reaches a member whose DNS entry is outdated',
  async () => {
    const authority = new TestAuthority();
    const { directory } = authority;
    // Like the chart's, this certificate is good for every member's name.
    const { cert, key } = await authority.issue('member', ['n0.svc', 'n1.svc', 'n2.svc']);
    const env = { NODE_OPTIONS: `--import=${RESOLVER}`, CLUSTER_DNS: join(directory, 'dns.json') };
    const ips = ['127.0.0.1', '127.0.0.2', '127.0.0.3'];
    const names = Object.fromEntries(ips.map((ip, i) => [`n${i}.svc`, ip]));
    writeFileSync(env.CLUSTER_DNS, JSON.stringify(names));
    const [peer, admin] = await freePorts(2);
    const cluster = ips.map((_, i) => `n${i}=n${i}.svc:${peer}`).join();
    const members = ips.map((ip, i) => {
      const args = [
        ...[
          '--name',
          `n${i}`,
          '--data-dir',
          join(directory, `n${i}`),
          '--initial-cluster',
          cluster,
        ],
        ...['--listen-peer', `${ip}:${peer}`, '--advertise-peer', `n${i}.svc:${peer}`],
        ...['--listen-admin', `https://${ip}:${admin}`, '--advertise-admin', `n${i}.svc:${admin}`],
        ...['--cert-file', cert, '--key-file', key],
        ...['etcd', 'zookeeper', 'redis'].flatMap((port) => [`--listen-${port}`, 'none']),
      ];
      return new Member(`n${i}`, { peer, admin, etcd: 0, zookeeper: 0, redis: 0 }, args, env);
    });
    onTestFinished(async () => {
      await Promise.all(members.map((member) => member.stop()));
      rmSync(directory, { recursive: true, force: true });
    });
    for (const member of members) member.start();

    // Only the command sees the outdated entries.
    async function status(
      outdated: Record<string, string | undefined> = {},
    ): Promise<ClusterStatus['self'][]> {
      const CLUSTER_DNS = join(directory, 'cached.json');
      writeFileSync(CLUSTER_DNS, JSON.stringify({ ...names, ...outdated }));
      const words = [MAIN, 'status', '--json', '--admin', `https://n0.svc:${admin}`];
      const { stdout } = await promisify(execFile)(process.execPath, words, {
        env: { ...env, CLUSTER_DNS, LOCKSTEP_CACERT: authority.ca },
      });
      return JSON.parse(stdout).members.map((row: { status: unknown }) => row.status);
    }
    const connections = async () =>
      (await status()).map((row) => row?.peers.filter((one) => one.connected).length);
    await expect.poll(connections, PATIENT).toEqual([2, 2, 2]);

    // The old address is unused, the name has no entry yet, and another member has the old address.
    for (const old of ['127.0.0.4', undefined, '127.0.0.3']) {
      const rows = await status({ 'n1.svc': old });
      expect(
        rows.map((row) => row?.name),
        old,
      ).toEqual(['n0', 'n1', 'n2']);
    }
  },
);

it('`status` says so if an admin address leads to another member', async () => {
  // As on three machines with the default address, each member publishes the local one's.
  const [port] = await freePorts(1);
  const shared = `127.0.0.1:${port}`;
  const cluster = await Cluster.start(3, ['--advertise-admin', shared]);
  onTestFinished(() => cluster.stop());
  const relay = await Relay.to(cluster.members[0]!.ports.admin, { port });
  onTestFinished(() => relay.close());
  const status = () =>
    promisify(execFile)(process.execPath, [MAIN, 'status', '--admin', shared]).catch((end) => end);
  await expect
    .poll(() => status(), PATIENT)
    .toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/n2 .*its admin address leads to n1.*\n.*n3 .*leads to n1/),
    });
});

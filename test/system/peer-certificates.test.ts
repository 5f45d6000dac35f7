// @module-tag release

// Real members whose peer CA also signs clients, with the files that the last release wrote.
import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { TestAuthority } from '../support/certificates.ts';
import { Cluster, MAIN, Member } from '../support/cluster.ts';
import { issue, Scratch, type Shape } from '../support/pki.ts';
import { previousBuild, RELEASES } from '../support/previous-build.ts';
import { until } from '../support/until.ts';

const previous = previousBuild(RELEASES[2]);
const authority = new TestAuthority();
let cluster: Cluster;

const lockstep = (main: string, ...args: string[]): Promise<string> =>
  promisify(execFile)(process.execPath, [main, ...args]).then(
    ({ stdout }) => stdout,
    (error: { stdout: string; stderr: string }) => error.stdout + error.stderr,
  );

const flagsOf = (prefix: string, name: string): string[] => [
  ...[`--${prefix}cert-file`, join(authority.directory, `${name}.pem`)],
  ...[`--${prefix}key-file`, join(authority.directory, `${name}-key.pem`)],
];

/** The same member with more flags, of which the last one counts. */
const withFlags = ({ name, ports, args }: Member, ...flags: string[]): Member =>
  new Member(name, ports, [...args.slice(1), ...flags]);

const logged = (member: Member, line: RegExp): Promise<void> =>
  until(
    () => line.test(member.output),
    60_000,
    () => member.output,
  );

const adminOf = (member: Member): string[] => ['--admin', `127.0.0.1:${member.ports.admin}`];

describe.runIf(previous.main !== undefined)('members whose CA also signs clients', () => {
  beforeAll(async () => {
    await lockstep(previous.main!, 'certs', '--dir', authority.directory, 'ada');
    await authority.issue('n2', ['127.0.0.1']);
    await authority.issue('outgoing');
    await authority.issue('web', ['web.example']);
    const flags = [
      ...[...flagsOf('', 'member'), '--trusted-ca-file', authority.ca],
      ...['--peer-trusted-ca-file', authority.ca],
      // Release 0.3.0 ignores these, so nobody had to make that certificate name a host.
      ...flagsOf('peer-client-', 'outgoing'),
    ];
    const env = (name: string): NodeJS.ProcessEnv => {
      const [, cert, , key] = flagsOf('', name === 'n2' ? 'n2' : 'member');
      return { LOCKSTEP_PEER_CERT_FILE: cert, LOCKSTEP_PEER_KEY_FILE: key };
    };
    cluster = await Cluster.start(3, flags, { main: previous.main!, env });
  });

  afterAll(async () => {
    await cluster?.stop();
    authority.remove();
  });

  it('keep their certificates through an upgrade', async () => {
    for (const member of cluster.members) {
      await member.stop('SIGTERM');
      member.main = MAIN;
    }
    for (const member of cluster.members) member.start();
    await cluster.allHealthy();
    const report = await lockstep(MAIN, 'doctor', ...adminOf(cluster.members[0]!));
    expect(report).toMatch(/outgoing.pem .* name the host 127.0.0.1, so --peer-cert-file is/);
    expect(report).not.toContain('certificate-refused');
  });

  it("do not let a client's certificate take the place of a member that has not started", async () => {
    const [first] = cluster.members as [Member];
    const awaited = await cluster.newcomer();
    const peer = ['--peer', `127.0.0.1:${awaited.ports.peer}`];
    expect(await lockstep(MAIN, 'member', 'add', 'j1', ...peer, ...adminOf(first))).toContain('j1');

    const web = withFlags(awaited, ...flagsOf('peer-', 'web'), ...flagsOf('peer-client-', 'web'));
    web.start();
    await logged(web, /the certificate must name the member's host|j1 is ready/);
    await web.stop();
    expect(web.output).not.toContain('is ready');

    const ada = withFlags(awaited, ...flagsOf('peer-', 'ada'), ...flagsOf('peer-client-', 'ada'));
    ada.start();
    await logged(first, /refused at the peer port: its certificate "ada" .* A member needs/);
    const report = await lockstep(MAIN, 'doctor', ...adminOf(first));
    await ada.stop();
    expect(ada.output).not.toContain('is ready');
    expect(report).toMatch(/"ada" may be a client's, and names no host. \[certificate-refused]/);

    rmSync(awaited.args[awaited.args.indexOf('--data-dir') + 1]!, { recursive: true, force: true });
    awaited.start();
    cluster.admit(awaited);
    await cluster.allHealthy();
  });
});

it.each(['an intermediate without its root', 'a second certificate for outgoing connections'])(
  'members form a cluster with %s',
  async (situation) => {
    const scratch = new Scratch();
    onTestFinished(() => scratch.remove());
    const root = await issue('root', { isCa: true });
    const issuer = await issue('issuing', { isCa: true, issuer: root });
    const pair = async (prefix: string, shape: Shape): Promise<string[]> => {
      const { cert, key } = await issue('member', { issuer, ...shape });
      return [`--${prefix}cert-file`, scratch.file(cert), `--${prefix}key-file`, scratch.file(key)];
    };
    const hosts = ['127.0.0.1'];
    const [ca, ...flags] = situation.includes('intermediate')
      ? [issuer.pem, ...(await pair('peer-', { hosts }))]
      : [
          root.pem,
          ...(await pair('peer-', { hosts, usages: ['server'] })),
          ...(await pair('peer-client-', { usages: ['client'] })),
        ];
    const formed = await Cluster.start(2, [...flags, '--peer-trusted-ca-file', scratch.file(ca!)]);
    onTestFinished(() => formed.stop());
    expect(await formed.members[1]!.healthy(60_000)).toBe(true);
  },
);

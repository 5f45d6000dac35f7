// @module-tag release
// @module-tag system

import { spawnSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { TestAuthority } from '../../../test/support/certificates.ts';
import { Cluster, MAIN } from '../../../test/support/cluster.ts';
import { memberEnvironment } from '../../../test/support/processes.ts';
import { lockstep } from './run-command.ts';

const authority = new TestAuthority();
afterAll(() => authority.remove());
const [own, other] = [await authority.issueLocal('own'), await authority.issueLocal('other')];
const pathOf = (name: string): string => join(authority.directory, name);
let files = 0;
function file(content: string): string {
  const path = pathOf(`file-${files++}`);
  writeFileSync(path, content);
  return path;
}
const config = (...flags: string[]) => lockstep('config', '--data-dir', pathOf('data'), ...flags);
const TLS = ['--cert-file', own.cert, '--key-file', own.key];
const GONE = pathOf('gone');
const SASL = 'authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider';

describe('lockstep config', () => {
  it('accepts good settings, and creates nothing', async () => {
    const zooCfg = file(
      'clientPort=2181\nsnapCount=5\ndigest.enabled=true\nobserver.syncEnabled=1\nssl.quorum.crl=1',
    );
    const { code } = await config(
      ...TLS,
      '--listen-redis-tls',
      '127.0.0.1:6380',
      '--zoo-cfg',
      zooCfg,
      '--backup-to',
      GONE,
    );
    expect([code, existsSync(pathOf('data')), existsSync(GONE)]).toEqual([0, false, false]);
  });

  it.each([
    [['--cert-file', GONE, '--key-file', own.key], /--cert-file.*gone/],
    [['--cert-file', own.cert, '--key-file', other.key], /-file.*(own|other)/],
    [[...TLS, '--trusted-ca-file', GONE], /--trusted-ca-file/],
    [['--peer-cert-file', own.cert, '--peer-key-file', own.key], /--peer-trusted-ca-file/],
    [[...TLS, '--cipher-suites', 'rot13'], /--cipher-suites/],
    [['--listen-redis-tls', '127.0.0.1:6380'], /needs --cert-file/],
    [['--listen-zookeeper-tls', '127.0.0.1:2281'], /needs --cert-file/],
    [['--listen-admin', 'https://127.0.0.1:7070'], /needs --cert-file/],
    [['--consul-token-file', file('short')], /--consul-token-file/],
    [['--zookeeper-jaas-file', file('Server {')], /--zookeeper-jaas-file.*line 1/],
    [['--auth-token', `jwt,sign-method=RS256,priv-key=${GONE}`], /--auth-token/],
    [['--auto-compaction-retention', 'soon'], /--auto-compaction-retention/],
    [['--initial-cluster', 'a=127.0.0.1:2380'], /--name/],
    [['--listen-peer', '0.0.0.0:2380'], /--advertise-peer/],
    [['--listen-redis', '0.0.0.0:2181'], /--listen-redis.*--listen-zookeeper/],
    [['--listen-redis', '192.0.2.1:6379'], /not an address of this machine/],
    [['--listen-etcd', `unix://${GONE}/socket`], /directory does not exist/],
    [['--data-dir', join(own.cert, 'data')], /is not a directory/],
    [['--backup-to', 'gs://bucket'], /--backup-to/],
    [['--backup-to', pathOf('data/archive')], /it is in --data-dir/],
    [['--backup-encrypt-to', 'age1'], /needs --backup-to/],
    [['--backup-to', GONE, '--backup-encrypt-to', 'backup.key'], /not an age public key/],
  ])('refuses %j', async (flags, message) => {
    await expect(config(...flags)).rejects.toThrow(message);
  });

  it.each([
    ['--backup-encrypt-to', 'AGE-SECRET-KEY-1HUSH'],
    ['--backup-to', 's3://user:HUSH@bucket'],
  ])(
    'hides a secret that was put in %s',
    (...mistake) => {
      const words = [MAIN, 'config', '--data-dir', pathOf('data'), '--backup-to', GONE, ...mistake];
      const { status, stdout, stderr } = spawnSync(process.execPath, words, { encoding: 'utf8' });
      expect(stdout + stderr).not.toContain('HUSH');
      expect([status, stderr]).toEqual([2, expect.stringContaining(mistake[0])]);
    },
    60_000,
  );

  it.each([
    ['clientport=2181', 'did you mean clientPort?'],
    ['skipAcl=yes', 'did you mean skipACL?'],
    ['sessionRequireClientSaslAuth=true', 'did you mean sessionRequireClientSASLAuth?'],
    ['enforce_auth_enabled=true', 'did you mean enforce.auth.enabled?'],
    ['ssl.truststore.location=/ca.pem', 'did you mean ssl.trustStore.location?'],
    ['digestAuthenticationProvider.superDigest=a:b', 'did you mean DigestAuthenticationProvider.'],
    ['metricsProvider.httphost=127.0.0.1', 'did you mean metricsProvider.httpHost?'],
    ['maxClientCnxn=5', 'did you mean maxClientCnxns?'],
    ['Server.2=b:2888:3888', 'did you mean server.2?'],
    ['server2=b:2888:3888', 'did you mean server.2?'],
    ['authprovider.sasl=a', 'did you mean authProvider.sasl?'],
    ['ZooKeeper.superUser=ada', 'did you mean superUser?'],
    ['-Dzookeeper.skipACL=yes', 'did you mean skipACL?'],
    [`dynamicConfigFile=${file('Server.1=a:2888:3888')}`, 'did you mean server.1?'],
    [SASL, 'no JAAS file is named'],
    ['sessionRequireClientSASLAuth=true', 'no JAAS file is named'],
    ['enforce.auth.enabled=1', 'must be true or false'],
    ['enforce.auth.enabled=true', 'enforce.auth.schemes must list'],
    ['enforce.auth.enabled=true\nenforce.auth.schemes=Digest', 'enforce.auth.schemes must list'],
    ['DigestAuthenticationProvider.digestAlg=SHA-257', 'accepts an algorithm'],
  ])('refuses a zoo.cfg with %j', async (text, message) => {
    await expect(config('--zoo-cfg', file(text))).rejects.toThrow(message);
  });
});

it('a mistake in zoo.cfg stops a first start, but not a restart', async ({ onTestFinished }) => {
  const zooCfg = file('tickTime=2000');
  const cluster = await Cluster.start(1, ['--zoo-cfg', zooCfg]);
  onTestFinished(() => cluster.stop());
  const member = cluster.members[0]!;
  const flags = member.args.slice(1);
  const run = (...words: string[]) =>
    spawnSync(process.execPath, [MAIN, ...words], { encoding: 'utf8', timeout: 60_000 });
  expect((await lockstep('config', ...flags)).code).toBe(0);
  const renamed = ['--name', 'n2', '--initial-cluster', ''];
  await expect(lockstep('config', ...flags, ...renamed)).rejects.toThrow("a member 'n2'");

  writeFileSync(zooCfg, 'skipAcl=yes');
  const refused = { status: 2, stderr: expect.stringMatching(/:1: skipAcl .* skipACL\?/) };
  expect(run('config', ...flags)).toMatchObject(refused);
  expect(run('serve', ...flags, '--data-dir', pathOf('new'))).toMatchObject(refused);
  expect(existsSync(pathOf('new'))).toBe(false);
  await member.stop();
  member.start();
  await cluster.allHealthy();
  expect(member.output).toMatch(/warn .*:1: skipAcl .* skipACL\?/);
});

it('a password may come from a pipe, which can be read only once', () => {
  const command = '"$0" "$1" config --data-dir "$2" --redis-password-file <(echo hush)';
  const words = ['-c', command, process.execPath, MAIN, pathOf('data')];
  const result = spawnSync('bash', words, { encoding: 'utf8', env: memberEnvironment() });
  expect(result).toMatchObject({ status: 0, stderr: '' });
});

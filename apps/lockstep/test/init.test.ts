// @module-tag change

import { X509Certificate } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { publishedAddresses } from '../src/adapters/registry.ts';
import { openMemberData } from '../src/member/data.ts';
import { readServeSettings } from '../src/settings/sources.ts';
import { lockstep, lockstepJson } from './run-command.ts';

const root = temporaryDirectory(afterAll, 'lockstep-init-');

let count = 0;
const unused = () => join(root, `cluster ${count++}`);
async function init(...words: string[]) {
  const dir = unused();
  await lockstep('init', ...words, '--dir', dir);
  return dir;
}
const settingsOf = (dir: string, name: string) =>
  readServeSettings({ config: join(dir, name, 'lockstep.yaml') }, {}).settings;
const certificate = (...path: string[]) => new X509Certificate(fs.readFileSync(join(...path)));
const contents = (dir: string): Record<string, string> =>
  Object.fromEntries(
    (fs.readdirSync(dir, { recursive: true }) as string[])
      .filter((path) => fs.statSync(join(dir, path)).isFile())
      .map((path) => [path, fs.readFileSync(join(dir, path), 'utf8')]),
  );

it('keeps everything private, and each key in one folder', async () => {
  const dir = await init('n1=10.0.0.1,n2=10.0.0.2', 'n3=10.0.0.3');
  await lockstep('init', 'client', 'shop', '--dir', dir);
  for (const path of ['', ...(fs.readdirSync(dir, { recursive: true }) as string[])]) {
    expect(fs.statSync(join(dir, path)).mode & 0o077, path).toBe(0);
  }
  const files = Object.entries(contents(dir));
  const holders = (file: string) => {
    const secret = fs.readFileSync(join(dir, file), 'utf8');
    return files.filter(([, text]) => text.includes(secret)).map(([path]) => path.split('/')[0]);
  };
  expect(holders('ca/member-ca-key.pem')).toEqual(['ca']);
  expect(holders('ca/client-ca-key.pem')).toEqual(['ca']);
  expect(holders('n1/member-key.pem')).toEqual(['n1']);
  expect(holders('admin/admin-token').sort()).toEqual(['admin', 'n1', 'n2', 'n3']);
});

it.each([
  ['10.0.0.1', '10.0.0.1:2380', '10.0.0.1:2380', 'IP Address:10.0.0.1'],
  ['[FD00:0::1]', '[fd00::1]:2380', '[fd00::1]:2380', 'IP Address:FD00:0:0:0:0:0:0:1'],
  [' Db.Example. ', '0.0.0.0:2380', 'db.example:2380', 'DNS:db.example'],
  ['bücher.example', '0.0.0.0:2380', 'xn--bcher-kva.example:2380', 'DNS:xn--bcher-kva.example'],
])('a member at %s', async (host, listen, advertised, name) => {
  const dir = await init(`007=${host}`);
  expect(settingsOf(dir, '007')).toMatchObject({
    name: '007',
    'listen-peer': listen,
    'initial-cluster': `007=${advertised}`,
    'data-dir': join(dir, '007/data'),
  });
  expect(certificate(dir, '007/member.pem').subjectAltName!.split(', ')[0]).toBe(name);
  expect(certificate(dir, '007/member.pem').checkIP('::1')).toBe('::1');
});

it('gives members on one host different ports, later ones too', async () => {
  const dir = await init('a=127.0.0.1', 'b=localhost', '--host', 'lb.example');
  const added = await lockstepJson('init', '--dir', dir, 'member', 'c=127.0.0.1');
  expect(added.ports).toMatchObject({ peer: 2400, admin: 7090 });
  expect(settingsOf(dir, 'c')).toMatchObject({
    'initial-cluster': 'a=127.0.0.1:2380,b=localhost:2390,c=127.0.0.1:2400',
    'initial-cluster-state': 'existing',
  });
  const issued = certificate(dir, 'c/member.pem');
  expect(issued.verify(certificate(dir, 'a/member-ca.pem').publicKey)).toBe(true);
  expect(issued.checkHost('lb.example')).toBe('lb.example');
  expect(contents(dir)['admin/run']).toContain('https://127.0.0.1:7090');
});

it("gives a later member the present admin token, and ports after its neighbours'", async () => {
  const dir = unused();
  const { out } = await lockstep('init', 'a=127.0.0.1', '--base-port', '16400', '--dir', dir);
  expect(out).toContain('a at 127.0.0.1: etcd 16401, zookeeper-tls 16402, redis-tls 16403');
  fs.writeFileSync(join(dir, 'admin/admin-token'), 'the token after a rotation\n');
  const added = await lockstepJson('init', '--dir', dir, 'member', 'b=127.0.0.1');
  expect(added.ports).toMatchObject({ peer: 16406, admin: 16411 });
  expect(contents(dir)['b/admin-token']).toBe('the token after a rotation\n');
});

it.each([
  [['n1'], 'write NAME=HOST'],
  [[','], 'write NAME=HOST'],
  [['=h'], 'member name'],
  [['../x=h'], 'member name'],
  [['Admin=h'], 'reserved'],
  [['a=h', 'A=i'], 'given twice'],
  [['a='], 'DNS name or an IP address'],
  [["a=h'$(x)"], 'DNS name or an IP address'],
  [['a=10.0.0.256'], 'DNS name or an IP address'],
  [['a=10.1'], 'DNS name or an IP address'],
  [['a=h/path'], 'DNS name or an IP address'],
  [['a=h:2380'], '--base-port'],
  [['a=https://h'], 'without a scheme'],
  [['a=0.0.0.0'], 'others can reach'],
  [['a=127.0.0.1', 'b=10.0.0.2'], 'loopback'],
  [['a=h', '--host', '*.example'], '--host'],
  [['a=h', '--listen', 'everywhere'], '--listen'],
  [['a=h', 'b=h', '--base-port', '65530'], '65535'],
  [['client', 'admin'], 'reserved'],
  [['client', 'shop'], 'name the directory that `lockstep init` wrote'],
])('refuses %j and writes nothing', async (words, why) => {
  const dir = unused();
  await expect(lockstep('init', ...words, '--dir', dir)).rejects.toThrow(why);
  expect(fs.existsSync(dir)).toBe(false);
});

it('overwrites nothing', async () => {
  const dir = await init('n1=h');
  await lockstep('init', 'client', 'shop', '--dir', dir);
  const before = contents(dir);
  for (const [why, ...words] of [
    ['not an empty directory', 'n2=h'],
    ['another member has it', 'member', 'n1=i'],
    ['exists', 'client', 'shop'],
  ]) {
    await expect(lockstep('init', ...words, '--dir', dir)).rejects.toThrow(why);
  }
  expect(contents(dir)).toEqual(before);
});

it('renews every certificate with its names and key, or none', async () => {
  const dir = await init('n1=fd00::1', '--days', '1');
  await lockstep('init', 'client', 'shop', '--dir', dir, '--days', '1');
  const paths = ['n1/member.pem', 'admin/client.pem', 'clients/shop/client.pem'];
  const former = paths.map((path) => certificate(dir, path));
  await lockstep('init', 'renew', '--dir', dir);
  expect(Date.parse(certificate(dir, paths[2]).validTo)).toBeLessThan(Date.now() + 2 * 86_400_000);
  await lockstep('init', 'renew', '--dir', dir, '--days', '365');
  for (const [i, path] of paths.entries()) {
    const { subject, subjectAltName, issuer, keyUsage } = former[i];
    const renewed = certificate(dir, path);
    expect(renewed).toMatchObject({ subject, subjectAltName, issuer, keyUsage });
    expect(renewed.publicKey.equals(former[i].publicKey)).toBe(true);
    expect(Date.parse(renewed.validTo)).toBeGreaterThan(Date.now() + 364 * 86_400_000);
  }
  expect(contents(dir)['admin/keystore.pem']).toContain(contents(dir)['admin/client.pem']);

  fs.cpSync(join(await init('n1=h'), 'admin'), join(dir, 'clients/other'), { recursive: true });
  const before = contents(dir);
  await expect(lockstep('init', 'renew', '--dir', dir)).rejects.toThrow('another CA');
  expect(contents(dir)).toEqual(before);
});

it('`certs` prints a serve command without a plain port, for members only', async () => {
  const { out } = await lockstep('certs', '--dir', join(root, 'certs'));
  const words = /lockstep serve(.*?)\n\n/s.exec(out)![1].matchAll(/--(\S+) (\S+)/g);
  const flags = Object.fromEntries([...words].map(([, name, value]) => [name, value]));
  expect(readServeSettings(flags, {}).settings).toMatchObject({
    'listen-redis': 'none',
    'listen-zookeeper': 'none',
    'listen-admin': 'https://127.0.0.1:7070',
    'peer-cert-allowed-cn': 'member',
  });
  await expect(lockstep('certs', 'ca-key', '--dir', join(root, 'certs'))).rejects.toThrow('ca-key');
});

it('says what an edit of initial-cluster does', async () => {
  const dir = await init('n1=127.0.0.1');
  await (await openMemberData(settingsOf(dir, 'n1'), () => {})).release();
  const config = join(dir, 'n1/lockstep.yaml');
  const text = fs.readFileSync(config, 'utf8');
  expect(text).toContain('A later edit changes no member.\ninitial-cluster:');
  fs.writeFileSync(config, text.replace(/^initial-cluster: .*/m, '$&,n2=127.0.0.1:2390'));
  expect((await lockstep('config', '--config', config)).code).toBe(0);
  fs.writeFileSync(
    config,
    text.replace(/^initial-cluster: .*/m, 'initial-cluster: n1=127.0.0.1:9'),
  );
  await expect(lockstep('config', '--config', config)).rejects.toThrow('belongs to member 1');
});

it('a member with a host name publishes the addresses that Sentinel and Cluster clients get', async () => {
  const settings = settingsOf(await init('n1=db.example'), 'n1');
  expect(publishedAddresses({ ...settings, 'listen-redis-cluster': '0.0.0.0:7000' })).toMatchObject(
    {
      'redis-tls': 'db.example:6380',
      'redis-cluster': 'db.example:7000',
    },
  );
});

it('asks for the backup settings of a new member, which a script can append', async () => {
  const dir = await init('n1=10.0.0.1', 'n2=10.0.0.2');
  const lines =
    'backup-to: s3://bucket/a\nbackup-encrypt-to: [age1a, age1b]\nbackup-retention: 48h\n';
  fs.appendFileSync(join(dir, 'n2', 'lockstep.yaml'), lines);
  const { out } = await lockstep('init', 'member', 'n3=10.0.0.3', '--dir', dir);
  fs.appendFileSync(join(dir, 'n3', 'lockstep.yaml'), lines);
  expect(settingsOf(dir, 'n3')).toMatchObject({
    'backup-to': 's3://bucket/a',
    'backup-encrypt-to': 'age1a,age1b',
    'backup-retention': '48h',
  });
  expect(out).toContain(`Copy the backup-* settings from ${join(dir, 'n2', 'lockstep.yaml')}`);
});

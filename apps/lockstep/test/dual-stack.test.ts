import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { withDualStack } from '../src/settings/dual-stack.ts';
import { readServeSettings } from '../src/settings/sources.ts';

type Given = Record<string, string>;

const directory = temporaryDirectory(afterAll, 'lockstep-dual-stack-');

function file(name: string, ...lines: string[]): string {
  writeFileSync(join(directory, name), lines.join('\n'));
  return join(directory, name);
}

const read = (flags: Given, environment: Given = {}, hasIpv6 = true) =>
  withDualStack(readServeSettings(flags, environment), async () => hasIpv6);

const ANY = 'http://0.0.0.0:1';
const BOTH = 'http://[::]:1';

file('myid', '1');
const ZOO = {
  'zoo-cfg': file(
    'zoo.cfg',
    ...[`dataDir=${directory}`, 'clientPort=1', 'secureClientPort=2', 'admin.serverPort=3'],
    ...['quorumListenOnAllIPs=true', 'server.1=a:4:5', 'server.2=b:4:5', 'server.3=c:4:5'],
  ),
};

it("etcd's wildcard takes both IP versions, as a flag, a variable and a key", async () => {
  const { settings } = await read(
    {
      'listen-client-urls': `${ANY},http://10.0.0.0:2,unix://0.0.0.0:3`,
      config: file('etcd.yaml', `listen-metrics-urls: ${ANY}`),
    },
    { ETCD_LISTEN_PEER_URLS: ANY },
  );
  expect(settings).toMatchObject({
    'listen-etcd': `${BOTH},http://10.0.0.0:2,unix://0.0.0.0:3`,
    'listen-metrics': BOTH,
    'listen-peer': BOTH,
  });
});

it('so does each listener of a zoo.cfg', async () => {
  const { settings, zoo } = await read(ZOO);
  expect(settings).toMatchObject({
    'listen-zookeeper': '[::]:1',
    'listen-zookeeper-tls': '[::]:2',
    'listen-peer': '[::]:4',
  });
  expect(zoo!.server.adminAddresses).toEqual([{ host: '::', port: 3 }]);
});

it.each<[string, Given, Given, boolean]>([
  ['without IPv6', { ...ZOO, 'listen-client-urls': ANY }, {}, false],
  ['in our own settings', { 'listen-etcd': ANY }, { LOCKSTEP_LISTEN_PEER: ANY }, true],
  ['beside an IPv6 address', { 'listen-client-urls': `${ANY},http://[::1]:1` }, {}, true],
  ['if the JVM prefers IPv4', ZOO, { JVMFLAGS: '-Djava.net.preferIPv4Stack=true' }, true],
])('0.0.0.0 stays %s', async (_, flags, environment, hasIpv6) => {
  const { settings, zoo } = await read(flags, environment, hasIpv6);
  const given = readServeSettings(flags, environment);
  expect([settings, zoo?.server]).toEqual([given.settings, given.zoo?.server]);
});

it('our own flag keeps its meaning over a zoo.cfg', async () => {
  const { settings } = await read({ ...ZOO, 'listen-zookeeper': '0.0.0.0:1' });
  expect(settings['listen-zookeeper']).toBe('0.0.0.0:1');
});

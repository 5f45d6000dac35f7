// Starts in the shapes that packages, images, charts and operators publish for ZooKeeper.
import { expect, it } from 'vitest';
import { type Deployment, prepareStarts } from './start.ts';

const start = await prepareStarts();

/** `lines` are separated by spaces. */
const zoo = (lines: string, myid = '1\n', dynamic = ''): Deployment => ({
  flags: '--zoo-cfg $DIR/zoo.cfg',
  files: { 'zoo.cfg': `dataDir=$DIR ${lines}`.replace(/\s+/g, '\n'), myid, dynamic },
});
const servers = (suffix: string, ids = [1, 2, 3]): string =>
  ids.map((id) => `server.${id}=zk-${id}.zk:2888:3888${suffix}`).join('\n');
const PROMETHEUS =
  'metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider';
const STANDALONE = { voters: 1, zookeeper: '0.0.0.0:2181', peer: '127.0.0.1:2380' };

it.each<[string, Deployment, object]>([
  [
    "Debian's package, whose myid holds a sentence",
    zoo('tickTime=2000 initLimit=10 syncLimit=5 clientPort=2181', 'put the id here (1-255)'),
    { ...STANDALONE, server: { tickMs: 2000 }, warnings: '' },
  ],
  [
    "Kafka's properties",
    zoo('clientPort=2181 maxClientCnxns=0 admin.enableServer=false'),
    { ...STANDALONE, server: { connectionsPerAddressMax: 0, adminAddresses: [] }, warnings: '' },
  ],
  [
    "Pulsar's file, with a relative directory",
    zoo('dataDir=data/zookeeper clientPort=2181 autopurge.purgeInterval=1'),
    { ...STANDALONE, settings: { 'data-dir': 'data/zookeeper/lockstep' } },
  ],
  [
    'the official image, whose client port is in its only server line',
    zoo('standaloneEnabled=true admin.enableServer=true server.1=localhost:2888:3888;2181'),
    { voters: 1, zookeeper: '0.0.0.0:2181', server: { adminAddresses: [{ port: 8080 }] } },
  ],
  [
    'that image under Compose, with its own address as 0.0.0.0',
    zoo(servers(';2181').replace('zk-2.zk', '0.0.0.0'), '2'),
    { self: 'n2=0.0.0.0:2888', voters: 3, zookeeper: '0.0.0.0:2181' },
  ],
  [
    'Vitess, with large ids',
    zoo(`clientPort=21811 ${servers('', [1001, 1002, 1003])}`, '1002'),
    { self: 'n1002=zk-1002.zk:2888', voters: 3, zookeeper: '0.0.0.0:21811' },
  ],
  [
    'KubeBlocks, with ids from 0 and an observer',
    zoo(
      `clientPort=2181 audit.enable=true ${servers(':participant;0.0.0.0:2181', [0, 1, 2])}
        ${servers(':observer;0.0.0.0:2181', [3])} peerType=observer`,
      '0',
    ),
    { self: 'n0=zk-0.zk:2888', voters: 3, warnings: '' },
  ],
  [
    "Pravega's operator, with a dynamic file",
    zoo(
      `standaloneEnabled=false reconfigEnabled=true skipACL=yes ${PROMETHEUS} maxCnxns=0
        metricsProvider.httpPort=7000 metricsProvider.exportJvmInfo=true commitLogCount=500
        snapSizeLimitInKb=4194304 quorumListenOnAllIPs=true dynamicConfigFile=$DIR/dynamic`,
      '1',
      servers(':participant;2181', [1]),
    ),
    {
      ...{ self: 'n1=zk-1.zk:2888', peer: '0.0.0.0:2888', zookeeper: '0.0.0.0:2181' },
      server: { reconfigEnabled: true, adminAddresses: [{ port: 7000 }] },
    },
  ],
  [
    'Vespa without TLS, which still writes its TLS keys',
    zoo(
      `clientPort=2181 ${servers('', [0])} sslQuorum=false portUnification=false
        ssl.quorum.clientAuth=NEED ssl.clientAuth=NEED client.portUnification=false`,
      '0',
    ),
    { self: 'n0=zk-0.zk:2888', zookeeper: '0.0.0.0:2181' },
  ],
])('%s', (_, deployment, meaning) => {
  expect(start(deployment)).toMatchObject(meaning);
});

it.each<[string, Deployment, RegExp]>([
  [
    "Strimzi's TLS between servers, without its stores",
    zoo(`secureClientPort=2181 sslQuorum=true ${servers(':participant;127.0.0.1:12181')}`),
    /zoo.cfg:3: sslQuorum: .*--peer-cert-file/,
  ],
  [
    'a BCFKS key store',
    zoo('secureClientPort=2182 ssl.keyStore.location=/tls/server.bcfks'),
    /zoo.cfg:3: ssl.keyStore.location: .*PEM/,
  ],
  [
    "Debian's myid in an ensemble",
    zoo(`clientPort=2181 ${servers('')}`, 'put the id here'),
    /myid: .*lists the servers 1, 2, 3/,
  ],
])('refuses %s', (_, deployment, message) => {
  expect(() => start(deployment)).toThrow(message);
});

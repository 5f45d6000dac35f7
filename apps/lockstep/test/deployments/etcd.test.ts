// @module-tag release

// Starts in the shapes that packages, images, playbooks and guides publish for etcd.
import { expect, it } from 'vitest';
import { type Deployment, prepareStarts } from './start.ts';

const start = await prepareStarts();

const HOST = '10.0.0.1';
const HOUR_MS = 3_600_000;
const three = (scheme: string): string =>
  ['a', 'b', 'c'].map((name, i) => `${name}=${scheme}://10.0.0.${i + 1}:2380`).join(',');

/** The URLs of member `a`, as flags. */
const urls = (scheme: string, more = ''): string => `--name=a
  --listen-client-urls=${scheme}://${HOST}:2379${more} --advertise-client-urls=${scheme}://${HOST}:2379
  --listen-peer-urls=${scheme}://${HOST}:2380 --initial-advertise-peer-urls=${scheme}://${HOST}:2380`;
const CERTIFICATES = `--cert-file=$CERT --key-file=$KEY --trusted-ca-file=$CA
  --peer-cert-file=$CERT --peer-key-file=$KEY --peer-trusted-ca-file=$CA`;
const MUTUAL = `${CERTIFICATES} --client-cert-auth=true --peer-client-cert-auth=true`;

const asVariables = (flags: string): string =>
  flags.replace(/--([\w-]+)/g, (_, name) => `ETCD_${name.toUpperCase().replaceAll('-', '_')}`);
const asKeys = (flags: string): string =>
  `${flags.replace(/\s*--([\w-]+)=/g, '\n$1: ')}\n`.slice(1);
const file = (text: string): Deployment => ({
  flags: '--config-file $DIR/etcd.yml',
  files: { 'etcd.yml': text },
});
const section = (side: string, ...lines: string[]): string =>
  [`${side}-transport-security:`, ...lines].join('\n  ').concat('\n');
const FILES = ['cert-file: $CERT', 'key-file: $KEY', 'trusted-ca-file: $CA'];
const SECTIONS = ['client', 'peer'].map((side) =>
  section(side, ...FILES, 'client-cert-auth: true'),
);

const has = (text: string) => expect.stringContaining(text);
const SECURED = { self: `a=${HOST}:2380`, peer: `tls:${HOST}:2380`, needsCertificate: true };

it.each<[string, Deployment, object]>([
  [
    "Debian's package",
    { variables: 'ETCD_NAME=db1.example.org ETCD_DATA_DIR=/var/lib/etcd/default' },
    { self: 'db1.example.org=127.0.0.1:2380', etcd: '127.0.0.1:2379', usesEtcdSettings: true },
  ],
  [
    "Debian's unit with a file, whose name the unit's variable overrides",
    { ...file('name: one'), variables: 'ETCD_NAME=db1' },
    { self: 'db1=127.0.0.1:2380', warnings: has('but here these take precedence: ETCD_NAME') },
  ],
  [
    "Red Hat's package",
    {
      variables: `ETCD_NAME=default ETCD_LISTEN_CLIENT_URLS=http://localhost:2379
        ETCD_ADVERTISE_CLIENT_URLS=http://localhost:2379`,
    },
    { self: 'default=127.0.0.1:2380', etcd: 'localhost:2379', warnings: '' },
  ],
  [
    "Red Hat's file with a name, and the default list spelt out",
    { variables: 'ETCD_NAME=db1 ETCD_INITIAL_CLUSTER=default=http://localhost:2380' },
    { self: 'db1=127.0.0.1:2380', voters: 1 },
  ],
  [
    "etcd's own unit, named by the machine id",
    { variables: `ETCD_NAME=${'3f'.repeat(16)} ETCD_DATA_DIR=/var/lib/etcd` },
    { self: `${'3f'.repeat(16)}=127.0.0.1:2380` },
  ],
  [
    "etcd's Procfile",
    { flags: `${urls('http')} --initial-cluster ${three('http')} --enable-pprof --logger=zap` },
    { voters: 3, usesEtcdSettings: true, warnings: has('--enable-pprof has no effect') },
  ],
  [
    "etcd's container command, with every URL at 0.0.0.0",
    {
      flags: `${urls('http')} --initial-cluster a=http://${HOST}:2380`.replaceAll(HOST, '0.0.0.0'),
    },
    { self: 'a=127.0.0.1:2380', peer: '0.0.0.0:2380', etcd: '0.0.0.0:2379' },
  ],
  [
    'a template that gives each URL twice',
    {
      flags: `--listen-client-urls http://127.0.0.1:2379,http://127.0.0.1:2379/
        --listen-client-http-urls http://127.0.0.1:2379
        --listen-metrics-urls http://127.0.0.1:2381,127.0.0.1:2381
        --listen-peer-urls http://127.0.0.1:2380,http://127.0.0.1:2380/`,
    },
    { etcd: '127.0.0.1:2379', metrics: '127.0.0.1:2381', peer: '127.0.0.1:2380' },
  ],
  [
    'a container that only opens its peer port',
    { flags: '--listen-peer-urls http://0.0.0.0:2380' },
    { self: 'n1=127.0.0.1:2380', peer: '0.0.0.0:2380' },
  ],
  [
    'a container with single dashes, the old ports and no name',
    {
      flags: `-listen-client-urls http://0.0.0.0:2379,http://0.0.0.0:4001
        -listen-peer-urls=http://${HOST}:2380 -initial-cluster default=http://${HOST}:2380`,
    },
    { self: `default=${HOST}:2380`, etcd: '0.0.0.0:2379 0.0.0.0:4001' },
  ],
  [
    "Milvus's Compose file",
    {
      flags: '-advertise-client-urls=http://127.0.0.1:2379 -listen-client-urls http://0.0.0.0:2379',
      variables: `ETCD_AUTO_COMPACTION_MODE=revision ETCD_AUTO_COMPACTION_RETENTION=1000
        ETCD_QUOTA_BACKEND_BYTES=4294967296`,
    },
    {
      etcd: '0.0.0.0:2379',
      options: { 'etcd-auto-compaction-revisions': 1000, 'quota-backend-bytes': 2 ** 32 },
    },
  ],
  [
    "APISIX's example, which is etcd's sample file",
    file(`name: 'default'\ndata-dir:\ninitial-cluster:\ndiscovery:\nproxy: 'off'\nenable-v2: true
${section('client', 'cert-file:', 'auto-tls: false')}auto-compaction-retention: "1"`),
    { self: 'default=127.0.0.1:2380', options: { 'etcd-auto-compaction-period': HOUR_MS } },
  ],
  [
    "Bitnami's image, whose script reads the root password",
    { variables: 'ETCD_ROOT_PASSWORD=hush ETCD_ADVERTISE_CLIENT_URLS=http://etcd:2379' },
    { warnings: expect.stringMatching(/^ETCD_ROOT_PASSWORD has no effect; (?!.*hush)/) },
  ],
  [
    'kubeadm with etcd 3.6',
    {
      flags: `${urls('https', ',https://127.0.0.1:2379')} ${MUTUAL}
        --listen-metrics-urls=http://127.0.0.1:2381 --feature-gates=InitialCorruptCheck=true`,
    },
    {
      ...SECURED,
      etcd: `tls:${HOST}:2379 tls:127.0.0.1:2379`,
      metrics: '127.0.0.1:2381',
    },
  ],
  [
    'kubeadm with etcd 3.5',
    {
      flags: `${urls('https')} ${MUTUAL} --experimental-initial-corrupt-check=true
        --experimental-watch-progress-notify-interval=5s`,
    },
    { ...SECURED, settings: { 'watch-progress-notify-interval': '5s' } },
  ],
  [
    "Kubernetes's manifest for GCE, with variables for its scripts",
    {
      flags: `${urls('http')} --log-outputs=/var/log/etcd.log`,
      variables: 'ETCD_HOSTNAME=a ETCDCTL_API=3',
    },
    { warnings: '--log-outputs has no effect: the log goes to stdout; see --log-format' },
  ],
  [
    'Kubernetes the Hard Way, with switches that have no value',
    { flags: `--client-cert-auth ${urls('https')} --peer-client-cert-auth ${CERTIFICATES}` },
    { ...SECURED, settings: { 'client-cert-auth': 'true' } },
  ],
  [
    'Kubespray',
    {
      variables: asVariables(`${urls('https')} ${MUTUAL} --initial-cluster=${three('https')}
        --initial-cluster-state=existing --proxy=off --auto-compaction-retention=8`),
    },
    { ...SECURED, voters: 3, options: { 'etcd-auto-compaction-period': 8 * HOUR_MS } },
  ],
  [
    'kubeasz, with a plain port on loopback',
    {
      flags: `${urls('https', ',http://127.0.0.1:2379')} ${CERTIFICATES} --max-request-bytes=10485760`,
    },
    { ...SECURED, etcd: `tls:${HOST}:2379 127.0.0.1:2379` },
  ],
  [
    "OpenShift's playbook, with Python's spelling of a switch",
    { variables: asVariables(`${urls('https')} ${MUTUAL} --debug=False --election-timeout=2500`) },
    { ...SECURED, warnings: expect.not.stringContaining('DEBUG') },
  ],
  [
    'a playbook for Patroni',
    {
      variables: asVariables(`${urls('http')} --initial-cluster=${three('http')} --enable-v2=true
        --heartbeat-interval=1000 --election-timeout=5000 --initial-election-tick-advance=false`),
    },
    { voters: 3, warnings: 'ETCD_ENABLE_V2 has no effect: the v2 API is not supported' },
  ],
  [
    'k3s and RKE2, with two peer URLs and a port for HTTP',
    file(
      asKeys(`--name=a --listen-client-urls=https://127.0.0.1:2379,https://${HOST}:2379
        --listen-client-http-urls=https://127.0.0.1:2382
        --listen-peer-urls=https://127.0.0.1:2380,https://${HOST}:2380
        --experimental-watch-progress-notify-interval=5000000000`) + SECTIONS.join(''),
    ),
    {
      ...SECURED,
      peer: `tls:127.0.0.1:2380 tls:${HOST}:2380`,
      etcd: `tls:127.0.0.1:2379 tls:${HOST}:2379 tls:127.0.0.1:2382`,
    },
  ],
  [
    'Talos',
    {
      flags: `${MUTUAL} --auto-tls=false --peer-auto-tls=false --name=a
        --listen-client-urls=https://0.0.0.0:2379 --listen-client-http-urls=https://0.0.0.0:2383
        --listen-peer-urls=https://0.0.0.0:2380 --initial-advertise-peer-urls=https://${HOST}:2380`,
    },
    { ...SECURED, peer: 'tls:0.0.0.0:2380', etcd: 'tls:0.0.0.0:2379 tls:0.0.0.0:2383' },
  ],
  [
    'MicroK8s, on a Unix socket',
    { flags: '--listen-client-urls=unix://etcd.socket:2379' },
    { etcd: 'unix://etcd.socket:2379' },
  ],
  [
    'Gardener, with TLS for clients only',
    file(`listen-client-urls: https://0.0.0.0:2379\nlisten-metrics-urls: ''\n${SECTIONS[0]}`),
    { etcd: 'tls:0.0.0.0:2379', needsCertificate: true, peer: '127.0.0.1:2380', metrics: '' },
  ],
  [
    'the guides to Kubernetes from binaries, with keys that etcd ignores',
    file(
      `${asKeys(urls('https'))}log-output: default\n` +
        section('client', 'ca-file: $CA', ...FILES, 'auto-tls: true') +
        section('peer', 'ca-file: $CA', ...FILES, 'auto-tls: true', 'peer-client-cert-auth: true'),
    ),
    { ...SECURED, warnings: has('peer-auto-tls has no effect') },
  ],
  [
    'a member with two advertised peer URLs',
    {
      flags: `--name a --initial-advertise-peer-urls http://localhost:2380,http://${HOST}:2380
        --initial-cluster a=http://localhost:2380,${three('http')}`,
    },
    { self: `a=${HOST}:2380`, voters: 3, warnings: has(`a is reached only at http://${HOST}`) },
  ],
  [
    'a mistyped variable',
    { variables: 'ETCD_TRUSTED_CA_FILES=$CA ETCD_ENDPOINTS=a:1 ETCD_SERVICE_HOST=a' },
    { warnings: 'ETCD_TRUSTED_CA_FILES has no effect; did you mean ETCD_TRUSTED_CA_FILE?' },
  ],
  [
    'a password that looks like a flag',
    { flags: '--redis-password -name -name a' },
    { settings: { 'redis-password': '-name', name: 'a' }, usesEtcdSettings: false },
  ],
])('%s', (_, deployment, meaning) => {
  expect(start(deployment)).toMatchObject(meaning);
});

it.each<[string, Deployment, RegExp]>([
  [
    'public discovery, as on Container Linux',
    { variables: 'ETCD_DISCOVERY=https://discovery.example/3f' },
    /^ETCD_DISCOVERY: .*--initial-cluster/,
  ],
  [
    'one port with and without TLS',
    { flags: `--listen-client-urls http://${HOST}:2379,https://${HOST}:2379` },
    /^--listen-client-urls: .*with and without TLS/,
  ],
  ['auto-tls alone', file(section('client', 'auto-tls: true')), /yml:2: auto-tls: .*create cert/],
  [
    "auto-tls for peers beside the clients' certificate",
    file(SECTIONS[0] + section('peer', 'auto-tls: true')),
    /yml:7: peer-auto-tls: .*create cert/,
  ],
  [
    'a CA under its old key only',
    file(section('client', ...FILES.slice(0, 2), 'ca-file: $CA')),
    /yml:4: ca-file: .*rename the key to trusted-ca-file/,
  ],
  [
    'peer authentication without a certificate',
    file(section('peer', 'peer-client-cert-auth: true')),
    /needs --peer-cert-file \(set by .*yml:2: peer-client-cert-auth\)/,
  ],
  [
    'peer authentication that a prefixed key contradicts',
    file(section('peer', 'client-cert-auth: true', 'peer-client-cert-auth: false')),
    /needs --peer-cert-file/,
  ],
  [
    'TLS in the second peer URL, without a certificate',
    { flags: `--initial-advertise-peer-urls http://${HOST}:7001,https://${HOST}:2380` },
    /TLS between members needs --peer-cert-file \(set by --initial-advertise-peer-urls\)/,
  ],
  [
    'a plain port for HTTP beside TLS',
    { flags: `${urls('https')} ${MUTUAL} --listen-client-http-urls http://${HOST}:2382` },
    /^--listen-client-http-urls: .*would serve gRPC too/,
  ],
  [
    'a port for HTTP on more networks than gRPC',
    { flags: '--listen-client-http-urls http://0.0.0.0:2382' },
    /would serve gRPC too/,
  ],
  [
    'a wildcard among several members',
    { flags: `--name a --initial-cluster ${three('http').replace(HOST, '0.0.0.0')}` },
    /a=0.0.0.0:2380.*--advertise-peer/,
  ],
  [
    'machines that share a name',
    { flags: `${urls('http')} --initial-cluster ${three('http').replace(/[bc]=/g, 'a=')}` },
    /^--initial-cluster: .*a is listed more than once/,
  ],
  ['a misspelt key', file('hearbeat-interval: 200'), /yml:1: .*did you mean heartbeat-interval/],
  ['a file of variables', file('#[Member]\nETCD_NAME="a"\n'), /EnvironmentFile=/],
  ['a zoo.cfg', file('dataDir=/data\nclientPort=2181\n'), /pass it with --zoo-cfg/],
  ['a redis.conf', file('bind 127.0.0.1 -::1\nrequirepass hush\n'), /redis.conf; (?!.*hush)/],
  ["Redis's flags", { flags: '--requirepass hush' }, /unknown option '--requirepass'/],
])('refuses %s', (_, deployment, message) => {
  expect(() => start(deployment)).toThrow(message);
});

const SECURED_FILE = file(
  `listen-client-urls: https://${HOST}:2379,http://127.0.0.1:2479
advertise-client-urls: https://${HOST}:2379
listen-metrics-urls: https://${HOST}:2381
tls-min-version: TLS1.3
host-whitelist: etcd.example.org
${SECTIONS.join('')}  allowed-cn: member`,
);

it.each([
  'ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379',
  `ETCD_LISTEN_CLIENT_URLS=https://${HOST}:2379,unix://etcd.sock`,
  `ETCD_ADVERTISE_CLIENT_URLS=http://${HOST}:2379`,
  'ETCD_LISTEN_METRICS_URLS=http://0.0.0.0:2381',
  'ETCD_CLIENT_CERT_AUTH=false',
  'ETCD_PEER_CLIENT_CERT_AUTH=0',
  'ETCD_TRUSTED_CA_FILE=$CERT',
  'ETCD_PEER_TRUSTED_CA_FILE=$CERT',
  'ETCD_PEER_CERT_ALLOWED_CN=other',
  'ETCD_TLS_MIN_VERSION=TLS1.2',
  'ETCD_HOST_WHITELIST=*',
])("%s does not weaken etcd's file", (variables) => {
  const { settings, warnings } = start({ ...SECURED_FILE, variables });
  expect(settings).toEqual(start(SECURED_FILE).settings);
  expect(warnings).toContain(`${variables.split('=')[0]} has no effect`);
});

it.each(['ETCD_', 'ETCD_PEER_'])("the file's CA is not mixed with %sCERT_FILE", (prefix) => {
  const variables = ['TRUSTED_CA', 'CERT', 'KEY'].map((name) => `${prefix}${name}_FILE=/new.pem`);
  const { settings, warnings } = start({ ...SECURED_FILE, variables: variables.join(' ') });
  expect(settings).toEqual(start(SECURED_FILE).settings);
  expect(warnings).toContain(`${prefix}CERT_FILE has no effect either`);
});

it('a variable that weakens no protection of the file still takes precedence', () => {
  const variables = 'ETCD_LISTEN_CLIENT_URLS=https://10.0.0.9:2379,http://127.0.0.1:2479';
  expect(start({ ...SECURED_FILE, variables }).etcd).toBe('tls:10.0.0.9:2379 127.0.0.1:2479');
  const plain = file('listen-client-urls: http://127.0.0.1:2379');
  const moved = start({ ...plain, variables: 'ETCD_LISTEN_CLIENT_URLS=http://10.0.0.9:2379' });
  expect(moved.etcd).toBe('10.0.0.9:2379');
});

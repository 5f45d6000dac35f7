import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { publishedAddresses } from '../src/adapters/registry.ts';
import { cipherSuites } from '../src/settings/cipher-suites.ts';
import { readConfigFile } from '../src/settings/config-file.ts';
import { parseAddress, parseCluster, parseDuration } from '../src/settings/option-value.ts';
import { speaksTls } from '../src/settings/security.ts';
import { resolveSettings } from '../src/settings/settings.ts';
import { describeUnknownVariables } from '../src/settings/variables.ts';

const messageOf = (run: () => unknown): string => {
  try {
    run();
  } catch (error) {
    return (error as Error).message;
  }
  return 'accepted';
};

describe('settings', () => {
  it('take a flag over a variable over the file over the default', () => {
    const file = { name: 'from-file', 'data-dir': '/file', 'log-level': 'warn' };
    const environment = { LOCKSTEP_NAME: 'from-variable', LOCKSTEP_DATA_DIR: '/variable' };
    const settings = resolveSettings({ name: 'from-flag' }, environment, file);
    expect(settings.name).toBe('from-flag');
    expect(settings['data-dir']).toBe('/variable');
    expect(settings['log-level']).toBe('warn');
    expect(settings['listen-redis']).toBe('127.0.0.1:6379');
  });

  it.each([
    [
      { 'election-timeout': '5ms' },
      "--election-timeout: '5ms' is not accepted; accepts 100ms to 60s, as 100ms or 1s",
    ],
    [
      { 'listen-etcd': '127.0.0.1:99999' },
      "--listen-etcd: '127.0.0.1:99999' is not accepted; " +
        "accepts host:port with port 0 to 65535 or unix://PATH (without TLS, so not unixs://), several with commas, or 'none'",
    ],
    [
      { 'listen-peer': 'none' },
      "--listen-peer: 'none' is not accepted; accepts host:port with port 0 to 65535, several with commas",
    ],
    [
      { 'initial-cluster-state': 'newish' },
      "--initial-cluster-state: 'newish' is not accepted; accepts new or existing",
    ],
    [
      { 'initial-cluster': 'n1=127.0.0.1:1,n1=127.0.0.1:2' },
      "--initial-cluster: 'n1=127.0.0.1:1,n1=127.0.0.1:2' is not accepted; " +
        'accepts name=host:port pairs separated by commas',
    ],
    [
      { 'listen-redis': 'none', 'listen-redis-sentinel': '127.0.0.1:26379' },
      "--listen-redis-sentinel: '127.0.0.1:26379' is not accepted; " +
        "a Sentinel sends clients to --listen-redis, which is 'none', as is --listen-redis-tls",
    ],
  ])('name flag, value and accepted range: %j', (flags, message) => {
    expect(messageOf(() => resolveSettings(flags, {}, {}))).toBe(message);
  });

  it('name the variable or the file when the value came from there', () => {
    expect(messageOf(() => resolveSettings({}, { LOCKSTEP_LOG_LEVEL: 'loud' }, {}))).toMatch(
      /^LOCKSTEP_LOG_LEVEL: 'loud' is not accepted/,
    );
    expect(messageOf(() => resolveSettings({}, {}, { 'listen-http': '1' }))).toBe(
      'configuration file: listen-http: the key is not accepted; no such option; see `lockstep serve --help`',
    );
  });
});

describe("etcd's settings", () => {
  const resolve = (
    flags: Record<string, string>,
    environment: Record<string, string> = {},
    file: Record<string, string> = {},
  ) => {
    const said: string[] = [];
    const settings = resolveSettings(flags, environment, file, (text) => said.push(text));
    return { settings, said };
  };

  it('are understood as flags, variables and in the file', () => {
    const urls = 'https://127.0.0.1:2379,http://10.0.0.1:2379';
    const { settings, said } = resolve(
      { 'listen-client-urls': urls },
      { ETCD_INITIAL_ADVERTISE_PEER_URLS: 'http://10.0.0.1:2380', ETCD_NAME: 'infra0' },
      { 'listen-peer-urls': 'http://0.0.0.0:2380' },
    );
    expect(settings['listen-etcd']).toBe(urls);
    expect(settings['advertise-peer']).toBe('http://10.0.0.1:2380');
    expect(settings['listen-peer']).toBe('http://0.0.0.0:2380');
    expect(settings.name).toBe('infra0');
    expect(said).toEqual([]);
  });

  it.each([
    ['unix://localhost:2379', '', undefined],
    ['unix://localhost:2379,http://127.0.0.1:1', '', '127.0.0.1:1'],
    ['unix:///run/etcd', 'unix:///run/etcd,http://10.0.0.1:1', '10.0.0.1:1'],
    ['unix://localhost:2379', 'unix://localhost:2379', 'unix://localhost:2379'],
  ])('take sockets, which are never told as ports: %s, advertised %j', (urls, advertised, told) => {
    const flags = { 'listen-client-urls': urls, 'advertise-client-urls': advertised };
    expect(publishedAddresses(resolve(flags).settings).etcd).toBe(told);
  });

  it('leave a socket plain beside a certificate', () => {
    const settings = { ...resolve({}).settings, 'cert-file': 'cert.pem' };
    expect(speaksTls(settings, 'listen-etcd', 'unix://localhost:2379')).toBe(false);
  });

  it('count below our own in the same place', () => {
    const flags = { 'listen-client-urls': '127.0.0.1:1', 'listen-etcd': '127.0.0.1:2' };
    const environment = { ETCD_NAME: 'theirs', LOCKSTEP_NAME: 'ours' };
    const { settings } = resolve(flags, environment);
    expect([settings['listen-etcd'], settings.name]).toEqual(['127.0.0.1:2', 'ours']);
  });

  it('without effect are named with the reason, once, and not when switched off', () => {
    const { said } = resolve({ 'snapshot-count': '5000', 'enable-pprof': 'false' });
    expect(said).toEqual([
      '--snapshot-count has no effect: the log is truncated and compacted automatically, by size',
    ]);
  });

  it('are known under their early names, too', () => {
    const { settings, said } = resolve(
      { 'experimental-watch-progress-notify-interval': '5s', 'experimental-max-learners': '2' },
      {
        ETCD_EXPERIMENTAL_CORRUPT_CHECK_TIME: '1h',
        ETCD_EXPERIMENTAL_ENABLE_DISTRIBUTED_TRACING: '',
      },
    );
    expect(settings['watch-progress-notify-interval']).toBe('5s');
    expect(said).toEqual([
      '--experimental-max-learners has no effect: a cluster has one learner at a time',
      'ETCD_EXPERIMENTAL_CORRUPT_CHECK_TIME has no effect: members compare their state hashes continuously',
    ]);
  });

  it.each([
    [{ 'listen-client-urls': 'unixs://x:1' }, /without TLS, so not unixs:/],
    [{ 'listen-peer-urls': 'unix://x:1' }, /is not accepted/],
    [{ 'auto-tls': 'true' }, /^--auto-tls: true is not accepted; create certificates/],
    [{ 'listen-client-urls': 'ftp://x' }, /^--listen-client-urls: 'ftp:\/\/x' is not accepted/],
  ])('whose loss would hurt, or that are nonsense, are refused: %j', (flags, message) => {
    expect(messageOf(() => resolve(flags))).toMatch(message);
  });
});

describe('variables', () => {
  it('that are mistyped are named with the nearest that is one', () => {
    const given = {
      LOCKSTEP_LISTEN_REDDIS: '127.0.0.1:7000',
      LOCKSTEP_ELECTION_TIMOUT: '2s',
      LOCKSTEP_LISTEN_REDIS: '127.0.0.1:7000',
      LOCKSTEP_CONFIG: 'lockstep.yaml',
      LOCKSTEP_SERVICE_HOST: '10.0.0.1',
      LOCKSTEP_PORT_2379_TCP: 'tcp://10.0.0.1:2379',
      HOME: '/',
    };
    expect(describeUnknownVariables(given)).toEqual([
      'LOCKSTEP_ELECTION_TIMOUT is not a known variable and has no effect; ' +
        'did you mean LOCKSTEP_ELECTION_TIMEOUT?',
      'LOCKSTEP_LISTEN_REDDIS is not a known variable and has no effect; did you mean LOCKSTEP_LISTEN_REDIS?',
    ]);
  });
});

describe('cipher suites', () => {
  it('are read by their standard names; those of TLS 1.3 stay', () => {
    const always = 'TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256';
    const given = 'TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, TLS_RSA_WITH_AES_128_CBC_SHA';
    expect(cipherSuites(given)).toBe(`${always}:ECDHE-ECDSA-CHACHA20-POLY1305:AES128-SHA`);
    expect(cipherSuites('')).toBeUndefined();
    const warnings: string[] = [];
    expect(cipherSuites('TLS_RSA_WITH_RC4_128_SHA', (text) => warnings.push(text))).toBe(always);
    expect(warnings.join()).toContain('ignores TLS_RSA_WITH_RC4_128_SHA');
    expect(messageOf(() => cipherSuites('TLS_RSA_WITH_RC4_128_MD5'))).toBe(
      "--cipher-suites: 'TLS_RSA_WITH_RC4_128_MD5' is not accepted; no such suite",
    );
  });
});

describe('timing', () => {
  it('asks for five heartbeats in an election timeout', () => {
    const slow = { 'heartbeat-interval': '1s' };
    expect(messageOf(() => resolveSettings(slow, {}, {}))).toBe(
      "--election-timeout: '1s' is not accepted; " +
        'accepts at least 5000ms with --heartbeat-interval 1s',
    );
    const both = { ...slow, 'election-timeout': '5s' };
    expect(messageOf(() => resolveSettings(both, {}, {}))).toBe('accepted');
  });
});

describe('option values', () => {
  it('read addresses as people and other tools write them', () => {
    expect(parseAddress('http://n1.example:2380')).toEqual({ host: 'n1.example', port: 2380 });
    expect(parseAddress('[::1]:2379')).toEqual({ host: '::1', port: 2379 });
    expect(parseAddress('localhost')).toBeUndefined();
    expect(parseCluster('n1=127.0.0.1:2380,n2=127.0.0.1:22380')?.get('n2')).toEqual({
      host: '127.0.0.1',
      port: 22380,
    });
  });

  it('read durations with and without unit', () => {
    expect(parseDuration('100')).toBe(100);
    expect(parseDuration('1.5s')).toBe(1500);
    expect(parseDuration('2m')).toBe(120_000);
    expect(parseDuration('1h30m0s')).toBe(5_400_000);
    expect(parseDuration('soon')).toBeUndefined();
    expect(parseDuration('1h30')).toBeUndefined();
  });
});

describe('the configuration file', () => {
  const directory = temporaryDirectory(afterAll, 'lockstep-test-');

  const read = (text: string): Record<string, string> => {
    const path = join(directory, 'lockstep.yaml');
    writeFileSync(path, text);
    return readConfigFile(path).values;
  };

  it('leaves a key without value at its default', () => {
    expect(read('data-dir:\nname: n2\n')).toEqual({ name: 'n2' });
  });

  it("reads etcd's sections on certificates", () => {
    const text =
      'client-transport-security:\n  cert-file: a\n  client-cert-auth: true\n' +
      'peer-transport-security:\n  cert-file: b\n';
    const flat = { 'cert-file': 'a', 'client-cert-auth': 'true', 'peer-cert-file': 'b' };
    expect(read(text)).toEqual(flat);
  });

  it('of an etcd member is one that a member here starts with', () => {
    const text = `
name: infra0
data-dir:
wal-dir:
snapshot-count: 10000
heartbeat-interval: 100
listen-client-urls: http://localhost:2379
discovery:
discovery-fallback: proxy
initial-cluster:
proxy: 'off'
proxy-failure-wait: 5000
client-transport-security:
  cert-file:
  auto-tls: false
  allowed-hostname: web.example
peer-transport-security:
  skip-client-san-verification: false
  allowed-cn: members
socket-options:
  reuse-port: false
self-signed-cert-validity: 1
log-outputs: [stderr, /var/log/etcd]
cipher-suites: [
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
]
auto-compaction-retention: "1"
`;
    const said: string[] = [];
    const settings = resolveSettings({}, {}, read(text), (line) => said.push(line));
    expect(settings).toMatchObject({
      ...{ name: 'infra0', 'listen-etcd': 'http://localhost:2379' },
      'cipher-suites':
        'TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384',
      ...{ 'client-cert-allowed-hostname': 'web.example', 'peer-cert-allowed-cn': 'members' },
    });
    expect(said.map((line) => line.replace(/^configuration file: (\S+) .*$/, '$1'))).toEqual([
      ...['snapshot-count', 'discovery-fallback', 'proxy-failure-wait'],
      ...['self-signed-cert-validity', 'log-outputs'],
    ]);
  });

  it('refuses nested values by key', () => {
    const nested = 'initial-cluster:\n  n1: 127.0.0.1:2380\n';
    expect(messageOf(() => read(nested))).toMatch(/:1: initial-cluster: the value is not accepted/);
  });

  it('that is no YAML is named in one line', () => {
    const message = messageOf(() => read('name: [n1'));
    expect(message).toMatch(/^--config: .*lockstep\.yaml' is not accepted; .*line 1/);
    expect(message).not.toContain('\n');
  });
});

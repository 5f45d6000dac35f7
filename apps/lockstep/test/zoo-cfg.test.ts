import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { resolveSettings } from '../src/settings/settings.ts';
import { readZooCfg, type ZooCfg } from '../src/settings/zoo-cfg.ts';

let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'zoo-cfg-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

function read(...lines: string[]): ZooCfg {
  const path = join(directory, 'zoo.cfg');
  writeFileSync(path, ['# a comment', ...lines, ''].join('\n'));
  return readZooCfg(path);
}

describe('zoo.cfg', () => {
  it('of a standalone server gives port, directory and session times', () => {
    const zoo = read(
      ...['tickTime=500', 'dataDir=/var/lib/zookeeper', 'clientPort=2191', 'maxClientCnxns=7'],
      ...['4lw.commands.whitelist=srvr, ruok', 'autopurge.purgeInterval=1'],
      ...['globalOutstandingLimit=500', 'connection_throttle_tokens=20'],
      ...['localSessionsEnabled=true', 'localSessionsUpgradingEnabled=true'],
      'throttled_op_wait_time=3000',
    );
    expect(zoo.options).toEqual({
      'data-dir': '/var/lib/zookeeper/lockstep',
      'listen-zookeeper': '0.0.0.0:2191',
    });
    expect(zoo.server.tickMs).toBe(500);
    expect(zoo.server.connectionsPerAddressMax).toBe(7);
    expect(zoo.server.outstandingMax).toBe(500);
    expect(zoo.server.throttledWaitMs).toBe(3000);
    expect(zoo.server.connectionThrottle).toEqual({ tokens: 20, refillMs: 1, refillTokens: 1 });
    expect([...(zoo.server.words ?? [])]).toEqual(['srvr', 'ruok']);
    expect(zoo.notes).toEqual([]);
  });

  it('of an ensemble forms the same cluster, each member by its myid', () => {
    const data = join(directory, 'data');
    mkdirSync(data);
    writeFileSync(join(data, 'myid'), '2\n');
    const { options } = read(
      ...[`dataDir=${data}`, 'server.1=zoo1:2888:3888', 'server.2=zoo2:2888:3888;2181'],
      'server.3=zoo3:2888:3888:participant;0.0.0.0:2181',
    );
    expect(options).toEqual({
      name: 'n2',
      'data-dir': join(data, 'lockstep'),
      'initial-cluster':
        'n1=zoo1:2888:participant,n2=zoo2:2888:participant,n3=zoo3:2888:participant',
      'listen-peer': 'zoo2:2888',
      'listen-zookeeper': '0.0.0.0:2181',
      'advertise-zookeeper': 'zoo2:2181',
    });
    expect(resolveSettings({ name: 'mine' }, {}, options).name).toBe('mine');
  });

  it('finds the members where reconfig has written them down', () => {
    const data = join(directory, 'data');
    const dynamic = join(directory, 'zoo.cfg.dynamic.100000000');
    mkdirSync(data);
    writeFileSync(join(data, 'myid'), '1\n');
    const lines = [
      'server.1=zoo1:2888:3888:participant;0.0.0.0:2181',
      'server.2=zoo2:2888:3888:observer;0.0.0.0:2181',
    ];
    writeFileSync(dynamic, lines.join('\n'));
    const { options, notes } = read(`dataDir=${data}`, `dynamicConfigFile=${dynamic}`);
    expect(options).toMatchObject({
      'initial-cluster': 'n1=zoo1:2888:participant,n2=zoo2:2888:observer',
      'listen-zookeeper': '0.0.0.0:2181',
    });
    expect(notes).toEqual([]);
  });

  it('with a secure port has its certificates from PEM files', () => {
    const { options } = read(
      ...['secureClientPort=2281', 'secureClientPortAddress=127.0.0.1'],
      ...['ssl.keyStore.location=/etc/own.pem', 'ssl.trustStore.location=/etc/ca.pem'],
    );
    expect(options).toEqual({
      'listen-zookeeper-tls': '127.0.0.1:2281',
      'listen-zookeeper': 'none',
      'zookeeper-client-auth': 'need',
      'cert-file': '/etc/own.pem',
      'key-file': '/etc/own.pem',
      'trusted-ca-file': '/etc/ca.pem',
      'client-cert-auth': 'true',
    });
    const store = 'ssl.keyStore.location=/etc/own.bcfks';
    expect(() => read('secureClientPort=2281', store)).toThrow('JKS, PKCS12 or PEM');
  });

  it('turns on what it asks for, and says what has no effect', () => {
    const jaas = join(directory, 'jaas.conf');
    const login = 'org.apache.zookeeper.server.auth.DigestLoginModule required';
    writeFileSync(jaas, `Server {\n ${login}\n user_super="s" user_bob="b";\n};\nClient { };\n`);
    const { server, seeds, notes } = read(
      ...['zookeeper.sessionRequireClientSASLAuth=true', 'readonlymode.enabled=true'],
      ...[`java.security.auth.login.config=${jaas}`, 'reconfigEnabled=true', 'enforceQuota=true'],
      ...['admin.serverPort=8081', 'admin.serverAddress=127.0.0.1', 'multiAddress.enabled=true'],
    );
    expect(server.readOnlyMode && server.reconfigEnabled).toBe(true);
    expect(server.authentication?.requiredSchemes).toEqual(['sasl']);
    expect(server.authentication?.saslUsers?.get('bob')).toBe('b');
    expect(server.adminAddresses).toEqual([{ host: '127.0.0.1', port: 8081 }]);
    expect([...seeds]).toEqual([['zookeeper-enforce-quota', true]]);
    expect(notes).toHaveLength(1);
    expect(notes[0]).toMatch(/zoo.cfg: these keys have no effect: multiAddress\.enabled$/);
  });

  it('is kept for AdminServer, without its secrets', () => {
    const secrets = [
      'ssl.keyStore.password = xyz',
      'ssl.trustStore.password=\\\n  xyz',
      '# it was xyz before',
      'vendor.token=xyz',
      'DigestAuthenticationProvider.superDigest=s:xyz',
    ];
    const { initialConfiguration } = read(...secrets, 'tickTime=500').server;
    expect(initialConfiguration).toContain('\ntickTime=500');
    expect(initialConfiguration).not.toContain('xyz');
  });

  it.each([
    ['clientPort=2181\ntickTime=fast', "tickTime: 'fast' is not accepted; accepts a whole number"],
    ['sslQuorum=true', '--peer-cert-file'],
    ['server.1=nowhere', "server.1: 'nowhere' is not accepted; accepts host:port:port"],
  ])('that makes no sense is refused with its place: %j', (text, message) => {
    expect(() => read(text)).toThrow(message);
  });
});

describe('zoo.cfg, as ZooKeeper reads it', () => {
  const ensemble = (...lines: string[]) => {
    writeFileSync(join(directory, 'myid'), '1');
    return read(`dataDir=${directory}`, 'server.1=a:2888:3888', 'server.2=b:2888:3888', ...lines);
  };

  it.each(['true', 'YES'])('skips ACLs for skipACL=yes only, not for %s', (value) => {
    expect(read('skipACL=yes').server.authentication?.everybodyIsSuper).toBe(true);
    const { server, notes } = read(`skipACL=${value}`);
    expect(server.authentication?.everybodyIsSuper).toBe(false);
    expect(notes).toEqual([expect.stringMatching(/:2: skipACL: .*'yes'/)]);
  });

  it('takes numbers in system properties as Integer.getInteger does', () => {
    const connectionsMax = (value: string) => read(`maxCnxns=${value}`).server.connectionsMax;
    expect(['0x10', '#10', '020', '+16'].map(connectionsMax)).toEqual([16, 16, 16, 16]);
    expect(connectionsMax('16k')).toBeUndefined();
    expect(read('maxCnxns=16k').notes).toEqual([expect.stringContaining('maxCnxns: ')]);
  });

  it('listens for peers on every interface with quorumListenOnAllIPs', () => {
    const { options } = ensemble('quorumListenOnAllIPs=true');
    expect(options['listen-peer']).toBe('0.0.0.0:2888');
    expect(options['initial-cluster']).toContain('n1=a:2888');
  });

  it('opens no plain port beside a lone secure one', () => {
    expect(read('secureClientPort=2281').options['listen-zookeeper']).toBe('none');
  });

  it('takes the type of a store from its key before its extension', () => {
    const store = ['secureClientPort=2281', 'ssl.keyStore.location=/etc/own.crt'];
    expect(read(...store, 'ssl.keyStore.type=pem').options['cert-file']).toBe('/etc/own.crt');
    expect(read(...store, 'ssl.keyStore.type=PKCS12').keyStores).toHaveProperty('cert-file');
    expect(() => read(...store, 'ssl.keyStore.type=BCFKS')).toThrow('ssl.keyStore.type');
  });

  it('names a key that needs a password', () => {
    const key = join(directory, 'own.pem');
    writeFileSync(key, '-----BEGIN ENCRYPTED PRIVATE KEY-----');
    const store = ['secureClientPort=2281', `ssl.keyStore.location=${key}`];
    expect(() => read(...store)).toThrow('encrypted');
  });

  it.each([
    ['NONE', 'none'],
    ['Want', 'want'],
    ['', 'need'],
  ])('reads ssl.clientAuth=%s', (value, meant) => {
    const { options } = read('secureClientPort=2281', `ssl.clientAuth=${value}`);
    expect(options['zookeeper-client-auth']).toBe(meant);
  });

  it('limits TLS to the enabled protocols', () => {
    const { options } = read('secureClientPort=2281', 'ssl.enabledProtocols=TLSv1.3');
    expect(options).toMatchObject({ 'tls-min-version': 'TLS1.3', 'tls-max-version': 'TLS1.3' });
  });

  it.each([
    ['group.1=1:2', 'hierarchical quorums'],
    ['oraclePath=/oracle', 'oracle'],
    ['quorum.auth.enableSasl=true', '--peer-cert-file'],
    ['client.portUnification=true', 'secureClientPort'],
    ['authProvider.1=com.example.Provider', 'custom authentication providers'],
    ['server.2=b:2888:3888|c:2888:3888', 'first address'],
    ['secureClientPort=2281', 'ssl.trustStore.location'],
  ])('names the feature that is missing for %s', (line, feature) => {
    expect(ensemble(line).notes).toEqual([expect.stringContaining(feature)]);
  });

  it('raises the limit on watches', () => {
    expect(read('lockstep.maxWatchBytes=1000000000').server.watchBytesMax).toBe(1e9);
  });

  it('names a server id that is no number', () => {
    expect(() => ensemble('server.three=c:2888:3888')).toThrow('server.three');
  });
});

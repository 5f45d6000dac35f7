import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../../../test/support/directories.ts';
import { readServeSettings } from '../src/settings/sources.ts';
import { JAAS_FILES, PROPERTIES, server } from './jaas-files.ts';

const KEY = 'java.security.auth.login.config';
const root = temporaryDirectory(afterAll, 'lockstep-test-');

/** `DIR` in zoo.cfg stands for the directory of the files. */
function read(files: Record<string, string | Buffer>, flags = {}, environment = {}) {
  const directory = mkdtempSync(join(root, 'conf-'));
  for (const [name, content] of Object.entries({ 'zoo.cfg': 'tickTime=2000', ...files })) {
    const text = name === 'zoo.cfg' ? String(content).replaceAll('DIR', directory) : content;
    writeFileSync(join(directory, name), text);
  }
  mkdirSync(join(directory, 'jaas.d'));
  return readServeSettings({ 'zoo-cfg': join(directory, 'zoo.cfg'), ...flags }, environment);
}

describe('a JAAS file', () => {
  const properties = Object.entries(PROPERTIES).map((pair) => pair.join('='));
  const zooCfg = [`${KEY}=DIR/users`, ...properties].join('\n');

  it.each(JAAS_FILES)('with %s', (_, users, result) => {
    const server = () => read({ 'zoo.cfg': zooCfg, users }).zoo!.server;
    if (result instanceof RegExp) {
      expect(server).toThrow(new RegExp(`zoo.cfg:1: .*/users.*${result.source}`));
      expect(server).not.toThrow('hush');
    } else {
      expect(Object.fromEntries(server().authentication!.saslUsers!)).toEqual(result);
      expect(server().initialConfiguration).not.toContain('hush');
    }
  });

  it('may be named as in a JVM option', () => {
    const { settings } = read({ 'zoo.cfg': `${KEY}==file://DIR/users`, users: server(';') });
    expect(settings['zookeeper-jaas-file']).toMatch(/^\/.*conf-\w+\/users$/);
  });

  it('in zoo.cfg is not read when the flag names another', () => {
    const { settings } = read({ 'zoo.cfg': `${KEY}=DIR/gone` }, { 'zookeeper-jaas-file': '/own' });
    expect(settings['zookeeper-jaas-file']).toBe('/own');
  });

  it('beside zoo.cfg is noticed', () => {
    expect(read({ 'zookeeper_jaas.conf': server(';') }).warnings).toEqual([
      expect.stringMatching(/zookeeper_jaas\.conf is not read.*--zookeeper-jaas-file/),
    ]);
    expect(read({ 'kafka_jaas.conf': 'KafkaServer { };' }).warnings).toEqual([]);
  });
});

describe('a JVM option of ZooKeeper', () => {
  const JAAS = `-Xmx1g -D${KEY}=/etc/users`;

  it.each([
    ['KAFKA_OPTS', {}, { KAFKA_OPTS: JAAS }],
    ['SERVER_JVMFLAGS', {}, { SERVER_JVMFLAGS: JAAS }],
    ['JVMFLAGS', {}, { JVMFLAGS: JAAS }],
    ['java.env:2', { 'java.env': `export SERVER_JVMFLAGS="-Da=b \\\r\n  ${JAAS}"` }, {}],
    ['zookeeper-env.sh:1', { 'zookeeper-env.sh': `JVMFLAGS='-D${KEY}=$CONF/users'` }, {}],
    ['environment:1', { environment: `JAVA_OPTS="${JAAS}"` }, {}],
  ])('that names a JAAS file is found in %s', (origin, files, environment) => {
    expect(read(files, {}, environment).zoo!.mistakes).toEqual([
      expect.stringMatching(new RegExp(`${origin} gives .*--zookeeper-jaas-file`)),
    ]);
    expect(read(files, { 'zookeeper-jaas-file': '/own' }, environment).warnings).toEqual([]);
    expect(read({ ...files, 'zoo.cfg': `${KEY}=` }, {}, environment).zoo!.mistakes).toEqual([]);
  });

  it.each([
    ...['DigestAuthenticationProvider.superDigest', 'DigestAuthenticationProvider.digestAlg'],
    ...['X509AuthenticationProvider.superUser', 'SASLAuthenticationProvider.superPassword'],
    ...['superUser', 'superUser.2', 'skipACL', 'sessionRequireClientSASLAuth'],
    ...['enforce.auth.enabled', 'allowSaslFailedClients', 'sasl.serverconfig'],
    ...['4lw.commands.whitelist', 'ssl.trustStore.location', 'ssl.clientAuth'],
  ])('that sets %s must be repeated in zoo.cfg', (key) => {
    const environment = { JVMFLAGS: `-Dzookeeper.${key}=hush` };
    const { zoo, warnings } = read({ 'zoo.cfg': 'secureClientPort=2281' }, {}, environment);
    expect(zoo!.mistakes).toEqual([expect.stringContaining(`Set ${key} in zoo.cfg`)]);
    expect(warnings.join()).not.toContain('hush');
  });

  it('is no mistake in a comment, for clients, or where it is not about security', () => {
    const script = `# JVMFLAGS="${JAAS}"\nCLIENT_JVMFLAGS="-Da=b\n ${JAAS}"\nJVMFLAGS=-Djute.maxbuffer=9`;
    const { zoo, warnings } = read({ 'java.env': script });
    expect(zoo!.mistakes).toEqual([]);
    expect(warnings).toEqual([expect.stringMatching(/java\.env:4 .* Set jute\.maxbuffer in/)]);
  });
});

// @module-tag release

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { JavaKeyStore } from '../../../apps/lockstep/src/settings/key-store.ts';
import { openSecurity } from '../../../apps/lockstep/src/settings/security.ts';
import { readServeSettings } from '../../../apps/lockstep/src/settings/sources.ts';
import { temporaryDirectory } from '../../support/directories.ts';
import { Ensemble } from '../../support/ensemble.ts';
import { addKey, keytool, STORE_PASSWORD, storeLines, trust } from '../../support/keytool.ts';
import { freePort } from '../../support/ports.ts';
import { testsWith } from '../../support/tools.ts';
import { SocketClient } from '../../support/zookeeper.ts';

describe.runIf(testsWith('keytool'))('Java key stores', () => {
  const directory = temporaryDirectory(afterAll, 'lockstep-stores-');
  const at = (name: string): string => join(directory, name);
  const openssl = (words: string) =>
    execFileSync('openssl', words.split(' '), { cwd: directory, stdio: 'pipe' });
  const issue = (name: string, key: string, more = '') =>
    openssl(
      `req -x509 -nodes -subj /CN=${name} -newkey ${key} -keyout ${name}.key -out ${name}.crt${more}`,
    );
  const EC = 'ec -pkeyopt ec_paramgen_curve:P-256';

  beforeAll(async () => {
    await addKey(directory, 'one.jks', 'one', 'RSA');
    await addKey(directory, 'two.p12', 'two');
    await trust(directory, 'one.jks', 'one', 'trust.jks', 'trust.p12');
    await trust(directory, 'two.p12', 'two', 'trust.jks', 'trust.p12');
    copyFileSync(at('one.jks'), at('both.jks'));
    await addKey(directory, 'both.jks', 'second');
    copyFileSync(at('two.p12'), at('default.jks'));
    for (const name of ['one.jks', 'two.p12']) {
      writeFileSync(at(`cut-${name}`), readFileSync(at(name)).subarray(0, 300));
    }
    copyFileSync(at('one.crt'), at('pem.jks'));
    writeFileSync(at('empty.jks'), '');
  }, 240_000);

  function open(keyStore: string, trustStore: string, more: string[] = [], flags = {}) {
    const lines = ['secureClientPort=2281', ...storeLines('ssl', at(keyStore), at(trustStore))];
    writeFileSync(at('zoo.cfg'), [...lines, ...more].join('\n'));
    const { settings, zoo } = readServeSettings({ 'zoo-cfg': at('zoo.cfg'), ...flags }, {});
    const { files } = openSecurity(settings, { info() {}, warn() {} }, zoo?.keyStores).clients!;
    return { own: files.own.chain, trusted: files.trusted!.certificates };
  }

  it.each([
    ['one.jks', 'trust.jks', 'CN=one'],
    ['two.p12', 'trust.p12', 'CN=two'],
    ['default.jks', 'trust.p12', 'CN=two'],
  ])('%s and %s give the key and the trusted certificates', (keyStore, trustStore, subject) => {
    const { own, trusted } = open(keyStore, trustStore);
    expect(own.map((one) => one.subject)).toEqual([subject]);
    const exported = ['one', 'two'].map((name) => readFileSync(at(`${name}.crt`), 'utf8'));
    expect(trusted.map(String).sort()).toEqual(
      exported.map((pem) => pem.replace(/\r/g, '')).sort(),
    );
  });

  it.each([
    ['a password outside ASCII', 'größe', ''],
    ['the ciphers of Java 8', STORE_PASSWORD, ' -legacy'],
  ])("a store with %s gives the key's chain in order, unchanged", (_, password, flags) => {
    issue('root', EC);
    issue('issuer', 'rsa:2048', ' -CA root.crt -CAkey root.key');
    issue('leaf', 'rsa:2048', ' -CA issuer.crt -CAkey issuer.key -sigopt rsa_padding_mode:pss');
    const pem = (name: string): string => readFileSync(at(`${name}.crt`), 'utf8');
    writeFileSync(at('others.crt'), ['root', 'two', 'issuer'].map(pem).join(''));
    const parts = '-in leaf.crt -inkey leaf.key -certfile others.crt';
    openssl(`pkcs12 -export ${parts} -out chain.p12 -passout pass:${password}${flags}`);
    const { own } = open('chain.p12', 'trust.jks', [`ssl.keyStore.password=${password}`]);
    expect(own.map(String)).toEqual(['leaf', 'issuer', 'root'].map(pem));
  });

  it.each([
    ['Ed25519', 'jks'],
    ['Ed25519', 'p12'],
    ['RSASSA-PSS', 'jks'],
    ['RSASSA-PSS', 'p12'],
    ['RSA -sigalg RSASSA-PSS', 'p12'],
  ])('a key of -keyalg %s in a .%s serves TLS', async (algorithm, type) => {
    const name = `${algorithm.replace(/\W/g, '')}-${type}`.toLowerCase();
    const [store, trustStore] = [`${name}.${type}`, `trust-${name}.${type}`];
    await addKey(directory, store, name, algorithm);
    await trust(directory, store, name, trustStore);
    const ca = readFileSync(at(`${name}.crt`), 'utf8').replace(/\r/g, '');
    const { own, trusted } = open(store, trustStore);
    expect([own.join(''), trusted.join('')]).toEqual([ca, ca]);

    const settings = { name: 'ssl.keyStore', location: store, password: STORE_PASSWORD };
    const pem = new JavaKeyStore({ ...settings, passwordPath: undefined }).toPem(
      readFileSync(at(store)),
    );
    const port = await freePort();
    const server = createServer({ cert: pem, key: pem }, (socket) => socket.end());
    onTestFinished(() => void server.close());
    await once(server.listen(port, '127.0.0.1'), 'listening');
    await once(connect({ host: '127.0.0.1', port, ca }).resume(), 'end');
  });

  it('a secret key beside the private key is ignored', async () => {
    copyFileSync(at('two.p12'), at('secret.p12'));
    await keytool(directory, 'secret.p12', '-genseckey -alias aes -keyalg AES -keysize 128');
    expect(open('secret.p12', 'trust.p12').own[0]!.subject).toBe('CN=two');
  });

  it.each(['DSA', 'ED448'])('a key of -keyalg %s, which fails in TLS, is refused', async (type) => {
    await addKey(directory, `${type}.jks`, 'rare', type);
    expect(() => open(`${type}.jks`, 'trust.jks')).toThrow(new RegExp(`${type},.*-genkeypair`));
  });

  it.each([
    ['JCEKS', '-deststoretype JCEKS'],
    ['a rare MAC', '-deststoretype PKCS12 -J-Dkeystore.pkcs12.macAlgorithm=HmacPBESHA224'],
  ])('a store with %s opens after the command in the error', (_, flags) => {
    const [rare, input] = [`rare-${flags.length}.p12`, `${STORE_PASSWORD}\n`.repeat(3)];
    const run = (words: string) =>
      execFileSync('keytool', words.split(' '), { cwd: directory, input, stdio: 'pipe' });
    run(`-importkeystore -srckeystore two.p12 -destkeystore ${rare} ${flags}`);
    let advice = '';
    try {
      open(rare, 'trust.jks');
    } catch (error) {
      advice = /`keytool (.*?)`/.exec((error as Error).message)![1]!;
    }
    run(advice.replace('STORE', rare).replace('new.jks', `${rare}.jks`));
    expect(open(`${rare}.jks`, 'trust.jks').own[0]!.subject).toBe('CN=two');
  });

  it.each(['', '\n', '\r\n'])('passwordPath takes precedence, with the line end %j', (end) => {
    writeFileSync(at('password'), STORE_PASSWORD + end);
    const lines = ['ssl.keyStore.password=old', `ssl.keyStore.passwordPath=${at('password')}`];
    expect(open('one.jks', 'trust.jks', lines).own).toHaveLength(1);
  });

  it('names the spaces in a password file, which are part of the password', () => {
    writeFileSync(at('password'), `${STORE_PASSWORD} \n\n`);
    const lines = [`ssl.keyStore.passwordPath=${at('password')}`];
    expect(() => open('one.jks', 'trust.jks', lines)).toThrow('ends with a space');
  });

  it('a flag replaces a store with PEM files', () => {
    issue('flag', EC);
    const flags = { 'cert-file': at('flag.crt'), 'key-file': at('flag.key') };
    expect(open('one.jks', 'trust.jks', [], flags).own[0]!.subject).toBe('CN=flag');
  });

  it.each([
    ['one.jks', 'password=hush-wrong', 'does not open with the password in ssl.keyStore.password'],
    ['two.p12', 'password=hush-wrong', 'does not open with the password in ssl.keyStore.password'],
    ['one.jks', 'password=', 'needs a password'],
    ['two.p12', 'password=', 'needs a password'],
    ['one.jks', 'passwordPath=/nowhere', 'passwordPath, which cannot be read'],
    ['one.jks', 'type=BCFKS', 'JKS, PKCS12 or PEM'],
    ['trust.jks', 'type=', 'has no private key'],
    ['trust.p12', 'type=', 'has no private key'],
    ['both.jks', 'type=', 'has 2 private keys ("one", "second")'],
    ['cut-one.jks', 'type=', 'damaged'],
    ['cut-two.p12', 'type=', 'damaged'],
    ['pem.jks', 'type=', 'set its type to PEM'],
    ['empty.jks', 'type=', 'neither a JKS nor a PKCS #12 store'],
    ['missing.jks', 'type=', 'cannot be read'],
  ])('%s with %s is refused: %s', (store, line, cause) => {
    const start = () => open(store, 'trust.jks', [`ssl.keyStore.${line}`]);
    expect(start).toThrow(cause);
    expect(start).toThrow(at(store));
    expect(start).not.toThrow('hush');
  });

  it.each(['one.jks', 'two.p12'])("the key's certificate in %s is not trusted", (store) => {
    expect(() => open('one.jks', store)).toThrow('has no trusted certificate');
  });

  it('members use TLS with sslQuorum, and reload a store that is replaced', async () => {
    const ensemble = await Ensemble.of([1, 2]);
    onTestFinished(() => ensemble.stop());
    const port = await freePort();
    const shared = [ensemble.line(1), ensemble.line(2), 'sslQuorum=true'];
    copyFileSync(at('one.jks'), at('live.jks'));
    ensemble.configure(1, [
      ...[...shared, ...storeLines('ssl.quorum', at('one.jks'), at('trust.p12'))],
      ...[`secureClientPort=${port}`, 'secureClientPortAddress=127.0.0.1', 'ssl.clientAuth=none'],
      ...storeLines('ssl', at('live.jks'), at('trust.jks')),
    ]);
    ensemble.configure(2, [...shared, ...storeLines('ssl.quorum', at('two.p12'), at('trust.jks'))]);
    await ensemble.start(1, 2);
    const nameAt = async (to: number) => {
      const ca = ['one', 'two'].map((name) => readFileSync(at(`${name}.crt`)));
      const tls = { ca, maxVersion: 'TLSv1.3', minVersion: 'TLSv1.3' } as const;
      const { socket } = await SocketClient.dial(`127.0.0.1:${to}`, tls);
      const name = (socket as TLSSocket).getPeerCertificate().subject.CN;
      socket.destroy();
      return name;
    };
    expect(await nameAt(ensemble.server(2).ports.peer)).toBe('two');
    expect(await nameAt(port)).toBe('one');

    copyFileSync(at('cut-two.p12'), at('live.jks'));
    expect(await nameAt(port)).toBe('one');
    await expect.poll(() => ensemble.server(1).output).toMatch(/keeping.*live\.jks is damaged/);
    copyFileSync(at('two.p12'), at('live.jks'));
    expect(await nameAt(port)).toBe('two');
  });
});

import 'reflect-metadata';
import { KeyObject, webcrypto } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ConnectionOptions } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import { type JsonNameParams, Name, X509CertificateGenerator } from '@peculiar/x509';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { openAuthority } from '../../../apps/lockstep/src/commands/run/certificates.ts';
import { readZooCfg } from '../../../apps/lockstep/src/settings/zoo-cfg.ts';
import { JAAS_FILES, PROPERTIES, server } from '../../../apps/lockstep/test/jaas-files.ts';
import { MAPPINGS, PRINCIPALS } from '../../../apps/lockstep/test/kerberos-table.ts';
import { TestAuthority } from '../../support/certificates.ts';
import { Cluster } from '../../support/cluster.ts';
import { freePorts } from '../../support/ports.ts';
import { isLong } from '../../support/rounds.ts';
import { ZOOKEEPER_IDENTITIES } from '../security/differences.ts';
import { Caller } from './identity-caller.ts';
import { JAAS_USERS, type Row, SETUPS, type Setup } from './identity-table.ts';
import { Initiator, type Manner } from './kerberos/initiator.ts';
import { hasKdc, Kdc, REALM } from './kerberos/kdc.ts';
import { runProgram } from './program.ts';
import { hasZooKeeper, JAVA_CLIENTS, RealZooKeeper } from './real-zookeeper.ts';

const READER = fileURLToPath(new URL('clients/JaasReader.java', import.meta.url));
const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const jaasRowName = (name: string): string => `JAAS: ${name}`;
const OTHER_ID = 'Kerberos: a principal without a rule asks for another id';

interface Outcome {
  readonly name: string;
  readonly port?: string;
  readonly ours: unknown;
  readonly theirs: unknown;
}

function expectListedDifferences(outcomes: readonly Outcome[]): void {
  const differing = outcomes.filter(({ ours, theirs }) => !isDeepStrictEqual(ours, theirs));
  expect(differing.filter(({ name }) => !(name in ZOOKEEPER_IDENTITIES))).toEqual([]);
  const listed = outcomes.filter(({ name }) => name in ZOOKEEPER_IDENTITIES);
  expect(listed.filter(({ name }) => !differing.some((one) => one.name === name))).toEqual([]);
}

it('lists only rows of the table as differences, and each row has its own name', () => {
  const names = SETUPS.flatMap(({ rows }) => rows.map(({ name }) => name));
  names.push(...JAAS_FILES.map(([name]) => jaasRowName(name)), OTHER_ID);
  expect(Object.keys(ZOOKEEPER_IDENTITIES).filter((name) => !names.includes(name))).toEqual([]);
  expect(new Set(names).size).toBe(names.length);
});

describe.runIf(isLong && (hasZooKeeper['3.9'] || process.env.CI))('as in ZooKeeper 3.9', () => {
  let authority: TestAuthority;
  const file = (name: string, content: string | Buffer): string => {
    writeFileSync(join(authority.directory, name), content);
    return join(authority.directory, name);
  };
  let stores: string[];
  beforeAll(async () => {
    authority = new TestAuthority();
    const { cert, key } = await authority.issueLocal('server');
    const own = file('own.pem', `${readFileSync(key)}${readFileSync(cert)}`);
    stores = [`ssl.keyStore.location=${own}`, `ssl.trustStore.location=${authority.ca}`];
  });
  afterAll(() => authority.remove());

  async function tlsOf(subject: JsonNameParams | null): Promise<ConnectionOptions> {
    const ca = readFileSync(authority.ca);
    if (subject === null) return { ca };
    const { certificate, key } = await openAuthority(authority.directory);
    const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
    const cert = await X509CertificateGenerator.create({
      ...{ subject: new Name(subject), issuer: certificate.subjectName },
      ...{ publicKey: keys.publicKey, signingKey: key, signingAlgorithm: ALGORITHM },
      notBefore: new Date(Date.now() - 60_000),
    });
    const pem = KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' });
    return { ca, cert: cert.toString('pem'), key: pem };
  }

  /** ZooKeeper gets its JAAS file as a JVM option, and Lockstep as a key of the same zoo.cfg. */
  async function start({ lines, section }: Pick<Setup, 'lines' | 'section'>, kdc?: Kdc) {
    const jaas =
      section === null ? '' : file('users', server(JAAS_USERS).replace('Server', section));
    const properties = kdc?.properties('Server') ?? [`java.security.auth.login.config=${jaas}`];
    const [theirTls, ourTls] = await freePorts(2);
    const shared = [...lines, ...stores, 'secureClientPortAddress=127.0.0.1'];
    const real = await RealZooKeeper.start('3.9', '128m', {
      lines: [
        ...[
          ...shared,
          `secureClientPort=${theirTls}`,
          'maxClientCnxns=0',
          'maxSessionTimeout=60000',
        ],
        ...[
          'serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory',
          'fips-mode=false',
        ],
      ],
      jvmOptions: [
        '-XX:TieredStopAtLevel=1',
        '-Dfile.encoding=UTF-8',
        ...properties.filter((one) => !one.endsWith('=')).map((one) => `-D${one}`),
      ],
    });
    onTestFinished(() => real.stop());
    const zooCfg = file(
      'zoo.cfg',
      [...shared, `secureClientPort=${ourTls}`, ...properties].join('\n'),
    );
    const cluster = await Cluster.start(1, ['--zoo-cfg', zooCfg], { env: () => ({ ...kdc?.env }) });
    onTestFinished(() => cluster.stop());
    const member = cluster.members[0]!;
    return {
      plain: [`127.0.0.1:${member.ports.zookeeper}`, real.address],
      tls: [`127.0.0.1:${ourTls}`, `127.0.0.1:${theirTls}`],
    };
  }

  async function ask(row: Row, address: string, tls?: ConnectionOptions): Promise<unknown> {
    const caller = await Caller.open(address, tls);
    return row.run(caller).finally(() => caller.close());
  }

  it.each(SETUPS)('clients are identified on both ports with $name', async (setup) => {
    const addresses = await start(setup);
    const outcomes: Outcome[] = [];
    for (const row of setup.rows) {
      const { name, subject = [{ CN: ['ada'] }] } = row;
      for (const port of 'subject' in row ? (['tls'] as const) : (['plain', 'tls'] as const)) {
        const tls = port === 'tls' ? await tlsOf(subject) : undefined;
        const [ours, theirs] = await Promise.all(addresses[port].map((to) => ask(row, to, tls)));
        outcomes.push({ name, port, ours, theirs });
      }
    }
    // Two servers that refuse every connection would agree too.
    for (const port of ['plain', 'tls']) {
      const served = outcomes.filter((one) => one.port === port).map(({ theirs }) => theirs);
      expect(JSON.stringify(served)).toContain('ip:127.0.0.1');
    }
    expectListedDifferences(outcomes);
  });

  describe.runIf(hasKdc)('Kerberos', () => {
    const THREE_PARTS = `a/b/c@${REALM}`;
    let kdc: Kdc;
    beforeAll(async () => {
      kdc = await Kdc.start();
      for (const principal of [...PRINCIPALS, THREE_PARTS]) kdc.add(principal);
    });
    afterAll(() => kdc.stop());

    it.each(MAPPINGS)('principals have the same ids and rights with $name', async (mapping) => {
      const provider = 'authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider';
      const { plain } = await start({ lines: [provider, ...mapping.lines], section: null }, kdc);
      const ids = mapping.ids.split(' ');
      const acls = [...new Set([...ids, ...PRINCIPALS, 'ada', 'hbase'])].map((id) => `sasl:${id}`);
      const outcomes: Outcome[] = [];
      async function compare(name: string, principal: string, manner: Manner) {
        const run = async (caller: Caller) => {
          const isIn = (await caller.kerberos(new Initiator(kdc, principal), manner)) === 'ok';
          if (!isIn) return 'refused';
          const rights = await caller.mayRead(...acls, 'digest:nobody:x');
          return { who: await caller.whoAmI(), own: await caller.aclOf('auth:'), rights };
        };
        const [ours, theirs] = await Promise.all(plain.map((to) => ask({ name, run }, to)));
        outcomes.push({ name, ours, theirs });
        return theirs;
      }
      for (const [i, principal] of PRINCIPALS.entries()) {
        // The Java client names itself, and kazoo asks the server to prove itself.
        for (const manner of [{ authzid: principal }, { isMutual: true }]) {
          const theirs = await compare(principal, principal, manner);
          expect(theirs).toHaveProperty('own', `31:sasl:${ids[i]}`);
        }
      }
      await compare('three components', THREE_PARTS, {});
      await compare('a security layer', PRINCIPALS[0], { layer: 4 });
      if (mapping === MAPPINGS[0]) {
        await compare('another id', `ada@${REALM}`, { authzid: 'bob' });
        await compare(OTHER_ID, 'ada@PARTNER.TEST', { authzid: 'bob' });
      }
      expectListedDifferences(outcomes);
    });
  });

  it('JAAS files give the same users', async () => {
    const paths = JAAS_FILES.map(([, content], i) => file(`${i}.conf`, content));
    const properties = Object.entries(PROPERTIES).map(([name, value]) => `-D${name}=${value}`);
    const java = ['-XX:TieredStopAtLevel=1', ...properties, '-cp', JAVA_CLIENTS, READER];
    const { output, errors, code } = await runProgram('java', [...java, ...paths]);
    expect(code, errors).toBe(0);
    const lines = output.split('\n');
    expectListedDifferences(
      JAAS_FILES.map(([name], i) => ({
        name: jaasRowName(name),
        ours: usersIn(paths[i]!),
        theirs: lines[i]![0] === '?' ? Object.fromEntries(new URLSearchParams(lines[i])) : lines[i],
      })),
    );
  });

  function usersIn(path: string): unknown {
    const keys = Object.entries({ ...PROPERTIES, 'java.security.auth.login.config': path });
    const zooCfg = file('zoo.cfg', keys.map((pair) => pair.join('=')).join('\n'));
    try {
      const users = readZooCfg(zooCfg).server.authentication?.saslUsers;
      return users === undefined ? 'no SASL' : Object.fromEntries(users);
    } catch {
      return 'refused';
    }
  }
});

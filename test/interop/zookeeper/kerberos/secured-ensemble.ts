import { execFile } from 'node:child_process';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { onTestFinished } from 'vitest';
import { MAIN, Member } from '../../../support/cluster.ts';
import { JVM_FLAGS } from '../../../support/java.ts';
import { addKey, storeLines, trust } from '../../../support/keytool.ts';
import { zookeeper } from '../../../support/originals.ts';
import { freePorts } from '../../../support/ports.ts';
import { memberEnvironment } from '../../../support/processes.ts';
import { until } from '../../../support/until.ts';
import { JAVA_CLIENTS, RealZooKeeper } from '../real-zookeeper.ts';
import type { Kdc } from './kdc.ts';

const IDS = [1, 2, 3];

export interface SecuredEnsemble {
  /** The TLS ports. */
  readonly servers: string;
  readonly plainPort: number;
  readonly keyStore: string;
  readonly trustStore: string;
  /** Follows the guide "Migrate from ZooKeeper". The members take over the servers' ports. */
  migrate(): Promise<Member[]>;
}

/** Three ZooKeeper servers with Kerberos, JKS stores and sslQuorum, for the current test. */
export async function startSecuredEnsemble(kdc: Kdc): Promise<SecuredEnsemble> {
  const at = (name: string): string => join(kdc.directory, name);
  for (const name of ['client', ...IDS.map((id) => `server${id}`)]) {
    await addKey(kdc.directory, `${name}.jks`, name, 'RSA');
    await trust(kdc.directory, `${name}.jks`, name, 'trust.jks');
  }
  const all = await freePorts(5 * IDS.length);
  const ports = IDS.map((_, i) => {
    const [peer = 0, election, plain = 0, secure, admin = 0] = all.slice(5 * i);
    return { peer, election, zookeeper: plain, secure, admin, etcd: 0, redis: 0 };
  });
  const properties = kdc.properties('Server');
  const jvm = [...JVM_FLAGS, '-Xmx128m', ...properties.map((one) => `-D${one}`)];
  const originals = IDS.map((id, i) => {
    const { zookeeper: port, secure } = ports[i]!;
    const lines = [
      ...['tickTime=3000', 'initLimit=40', 'syncLimit=40', 'sslQuorum=true'],
      ...ports.map(({ peer, election }, j) => `server.${IDS[j]}=127.0.0.1:${peer}:${election}`),
      ...[`secureClientPort=${secure}`, 'secureClientPortAddress=127.0.0.1'],
      'serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory',
      // By default ZooKeeper 3.9 accepts only TLS 1.3, and Kafka offers only TLS 1.2.
      'ssl.enabledProtocols=TLSv1.2,TLSv1.3',
      ...['ssl', 'ssl.quorum'].flatMap((one) =>
        storeLines(one, at(`server${id}.jks`), at('trust.jks')),
      ),
      'authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider',
      ...['kerberos.removeHostFromPrincipal=true', 'kerberos.removeRealmFromPrincipal=true'],
    ];
    const server = new RealZooKeeper(zookeeper({ classPath: JAVA_CLIENTS, jvm, port, id, lines }));
    server.address = `127.0.0.1:${port}`;
    onTestFinished(() => server.stop());
    return server;
  });
  await Promise.all(originals.map((server) => server.run()));

  async function replace({ directory }: RealZooKeeper, i: number): Promise<Member> {
    const zooCfg = join(directory, 'zoo.cfg');
    appendFileSync(zooCfg, properties.join('\n'));
    const restore = [MAIN, 'snapshot', 'restore', join(directory, 'data'), '--zoo-cfg', zooCfg];
    await promisify(execFile)(process.execPath, restore, { env: memberEnvironment() });
    const flags = [
      ...['--zoo-cfg', zooCfg, '--listen-admin', `127.0.0.1:${ports[i]!.admin}`],
      ...['--listen-etcd', 'none', '--listen-redis', 'none'],
    ];
    const member = new Member(`n${IDS[i]}`, ports[i]!, flags, { KRB5RCACHEDIR: directory });
    onTestFinished(() => member.stop());
    member.start();
    await until(
      () => member.healthy(),
      120_000,
      () => member.output,
    );
    return member;
  }

  return {
    servers: ports.map(({ secure }) => `127.0.0.1:${secure}`).join(','),
    plainPort: ports[0]!.zookeeper,
    keyStore: at('client.jks'),
    trustStore: at('trust.jks'),
    async migrate() {
      await Promise.all(originals.map((server) => server.halt()));
      return Promise.all(originals.map(replace));
    },
  };
}

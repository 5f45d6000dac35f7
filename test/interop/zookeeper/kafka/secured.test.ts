// @module-tag search

import { expect, it, onTestFinished } from 'vitest';
import { STORE_PASSWORD } from '../../../support/keytool.ts';
import { accepts } from '../../../support/launcher.ts';
import { freePorts } from '../../../support/ports.ts';
import { runToHalf } from '../../../support/programs.ts';
import { isLong } from '../../../support/rounds.ts';
import { pass, until } from '../../../support/until.ts';
import { body, Op, ZooKeeper } from '../../../support/zookeeper.ts';
import { hasKdc, Kdc, REALM } from '../kerberos/kdc.ts';
import { startSecuredEnsemble } from '../kerberos/secured-ensemble.ts';
import { Broker, hasKafka, JARS, PROGRAM } from './broker.ts';

const NO_AUTH = -102;

it.runIf(isLong && hasKafka && hasKdc)(
  'Kafka with Kerberos and JKS stores keeps its sessions through a restore of its ZooKeeper',
  async () => {
    const kdc = await Kdc.start();
    onTestFinished(() => kdc.stop());
    const ensemble = await startSecuredEnsemble(kdc);
    const lines = [
      ...['zookeeper.set.acl=true', 'zookeeper.session.timeout.ms=60000'],
      'zookeeper.ssl.client.enable=true',
      'zookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty',
      ...Object.entries({ keystore: ensemble.keyStore, truststore: ensemble.trustStore }).flatMap(
        ([store, path]) => [
          `zookeeper.ssl.${store}.location=${path}`,
          `zookeeper.ssl.${store}.password=${STORE_PASSWORD}`,
        ],
      ),
    ];
    // The brokers have different principals, and share their nodes as `sasl:kafka`.
    const brokers = (await freePorts(2)).map((port, i) => {
      const principal = `kafka/broker${i + 1}@${REALM}`;
      kdc.add(principal);
      const properties = kdc.properties('Client', principal);
      const broker = new Broker(i + 1, port, kdc.directory, ensemble.servers, {
        lines,
        properties,
      });
      onTestFinished(() => broker.kill());
      return broker;
    });
    const output = (): string => brokers.map((broker) => broker.output).join('\n');
    /** Anyone may read a broker's registration. A new session would create it again. */
    async function registrations(port: number) {
      const client = await ZooKeeper.attach(port);
      const nodes = await Promise.all(
        brokers.map(({ id }) => client.get(`/kafka/brokers/ids/${id}`)),
      );
      const { error } = await client.call(Op.create, body.create('/kafka/brokers/ids/9', '', 0));
      await client.call(Op.closeSession, () => {});
      client.close();
      expect(error).toBe(NO_AUTH);
      return nodes;
    }
    for (const { port } of brokers)
      await until(() => pass(500).then(() => accepts(port)), 300_000, output);
    const before = await registrations(ensemble.plainPort);
    expect(before).not.toContain(undefined);

    let migrated: Promise<unknown> = Promise.resolve();
    const addresses = brokers.map(({ port }) => `127.0.0.1:${port}`).join(',');
    const said = await runToHalf(['java', '-cp', JARS, PROGRAM, addresses, '2000'], () => {
      migrated = ensemble.migrate();
    });
    await migrated;
    expect(said, output()).toBe('half\nok\n');
    expect(await registrations(ensemble.plainPort)).toEqual(before);
  },
  900_000,
);

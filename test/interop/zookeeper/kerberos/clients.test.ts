// @module-tag search

import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';
import { storeLines } from '../../../support/keytool.ts';
import { isLong } from '../../../support/rounds.ts';
import { pass } from '../../../support/until.ts';
import { body, Op, ZooKeeper } from '../../../support/zookeeper.ts';
import { Caller } from '../identity-caller.ts';
import { holdWithJava, holdWithKazoo } from './holders.ts';
import { Initiator } from './initiator.ts';
import { hasKdc, Kdc, REALM } from './kdc.ts';
import { startSecuredEnsemble } from './secured-ensemble.ts';

const APP = `app/web1@${REALM}`;
const [TICKET_S, SKEW_S] = [30, 10];
const CROWD = 500;
const NO_AUTH = -102;

describe.runIf(isLong && hasKdc)('clients with Kerberos', { timeout: 600_000 }, () => {
  let kdc: Kdc;
  beforeEach(async () => {
    kdc = await Kdc.start();
  });
  afterEach(() => kdc.stop());

  async function startCluster(...lines: string[]): Promise<Cluster> {
    const zooCfg = kdc.write('zoo.cfg', ...kdc.properties('Server'), ...lines);
    const cluster = await Cluster.start(3, ['--zoo-cfg', zooCfg], { env: () => kdc.env });
    onTestFinished(() => cluster.stop());
    return cluster;
  }

  it('keep their locks through an expired ticket and killed leaders', async () => {
    kdc.add(APP, '-maxlife', `${TICKET_S} seconds`);
    const config = readFileSync(kdc.env.KRB5_CONFIG, 'utf8');
    kdc.write('krb5.conf', config.replace('\n', `\nclockskew = ${SKEW_S}\n`));
    const cluster = await startCluster(
      'authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider',
    );
    const servers = cluster.members.map(({ ports }) => `localhost:${ports.zookeeper}`).join(',');
    // By default, the Java client renews a ticket at most once a minute.
    const renewal = 'zookeeper.kerberos.minReLoginTimeMs=1000';
    const checks = [
      await holdWithJava(servers, [...kdc.properties('Client', APP), renewal]),
      await holdWithKazoo(servers, kdc, APP),
    ];
    await pass((TICKET_S + SKEW_S + 1) * 1000);
    for (const check of checks) await check();
    // Every member is killed once, so every client logs in again.
    const leader = await cluster.leader();
    for (const member of new Set([leader, ...cluster.members])) {
      await member.stop('SIGKILL');
      for (const check of checks) await check();
      member.start();
      await cluster.allHealthy();
    }
  });

  it('keep their sessions when a ZooKeeper with JKS stores is restored', async () => {
    kdc.add(APP);
    const ensemble = await startSecuredEnsemble(kdc);
    const check = await holdWithJava(ensemble.servers, [
      ...kdc.properties('Client', APP),
      'zookeeper.client.secure=true',
      'zookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty',
      ...storeLines('zookeeper.ssl', ensemble.keyStore, ensemble.trustStore),
    ]);
    const [member] = await ensemble.migrate();
    await check();
    const anonymous = await ZooKeeper.attach(member!.ports.zookeeper);
    expect((await anonymous.call(Op.getData, body.read('/java'))).error).toBe(NO_AUTH);
    anonymous.close();
  });

  it(`cost no holder its lock when ${CROWD} log in at once`, async () => {
    kdc.add(APP);
    const cluster = await startCluster('maxClientCnxns=0');
    const { zookeeper: port } = (await cluster.leader()).ports;
    // The holder has the shortest session that the member allows.
    const check = await holdWithKazoo(`localhost:${port}`, kdc, APP, 4);
    const app = new Initiator(kdc, APP);
    const logIn = async (): Promise<string> => {
      const caller = await Caller.open(`127.0.0.1:${port}`);
      onTestFinished(() => caller.close());
      return `${await caller.kerberos(app)} ${await caller.whoAmI()}`;
    };
    const results = await Promise.all(Array.from({ length: CROWD }, logIn));
    expect(new Set(results)).toEqual(new Set([`ok ip:127.0.0.1 | sasl:${APP}`]));
    await check();
  });
});

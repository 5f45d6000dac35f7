// @module-tag search

// The etcd and Consul libraries of the lock matrix work within a tenant's names, after `auth enable`.

import { setMaxListeners } from 'node:events';
import { readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { connect } from 'node:tls';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { askAsAdmin } from '../support/as-admin.ts';
import { TestAuthority } from '../support/certificates.ts';
import { Cluster } from '../support/cluster.ts';
import { freePorts } from '../support/ports.ts';
import { Relay, splice } from '../support/relay.ts';
import { isLong } from '../support/rounds.ts';
import { addTenant, SMALL_QUOTA, setAuth, whileOverfull } from '../support/tenants.ts';
import { until } from '../support/until.ts';
import { type Stage, takeTurns } from './bridge/matrix/contender.ts';
import { ROWS } from './bridge/matrix/rows.ts';
import { titleOf } from './bridge/matrix/table.ts';
import { testsWithFile } from './consul/servers.ts';

/** They have no login without TLS, so a tunnel presents the tenant's certificate for them. */
const BY_CERTIFICATE = /^(python-etcd3|etcd3gw|tooz)/;

describe.runIf(isLong)('as a tenant', () => {
  const ending = new AbortController();
  let authority: TestAuthority;
  let cluster: Cluster;
  let admin: string;
  let bySecret: Stage;
  let byCertificate: Stage;

  async function tunnelTo(port: number): Promise<string> {
    const files = await authority.issue('payments');
    const [ca, cert, key] = [authority.ca, files.cert, files.key].map((file) => readFileSync(file));
    const serve = (client: Socket) =>
      client.once('data', (first: Buffer) => {
        const ALPNProtocols = [first.toString('latin1').startsWith('PRI') ? 'h2' : 'http/1.1'];
        const upstream = connect({ port, host: '127.0.0.1', ca, cert, key, ALPNProtocols });
        upstream.write(first);
        splice(client, upstream);
      });
    return (await Relay.open(serve, { signal: ending.signal })).address;
  }

  beforeAll(async () => {
    setMaxListeners(0, ending.signal);
    authority = new TestAuthority();
    const { cert, key } = await authority.issueLocal('member');
    const [plain, secure, consul] = await freePorts(3);
    const [etcd, Consul] = [`127.0.0.1:${plain}`, `127.0.0.1:${consul}`];
    cluster = await Cluster.start(1, [
      ...['--cert-file', cert, '--key-file', key, '--trusted-ca-file', authority.ca],
      ...['--listen-etcd', `http://${etcd},https://127.0.0.1:${secure}`],
      ...['--listen-consul', `http://${Consul}`],
    ]);
    admin = `127.0.0.1:${cluster.members[0]!.ports.admin}`;
    await until(async () => (await cluster.members[0]!.status())!.self.featureLevel >= 4, 60_000);
    // What npm etcd3, the Python libraries and tooz put before a name.
    const prefixes = ['election/pay/', '/locks/pay/', '/tooz/lockspay/'];
    const addPrefixes = prefixes.map((prefix) => ({ protocol: 'etcd', prefix }));
    const secret = await addTenant(admin, 'pay', {
      addPrefixes,
      certificates: ['payments'],
      quotaBytes: SMALL_QUOTA,
    });
    await setAuth(admin, true);
    const addresses = { etcd, Consul, Redis: etcd, ZooKeeper: etcd };
    const { signal } = ending;
    bySecret = { signal, addresses, secret };
    byCertificate = { signal, addresses: { ...addresses, etcd: await tunnelTo(secure!) } };
  });

  afterAll(async () => {
    ending.abort();
    await cluster?.stop();
    authority?.remove();
  });

  for (const [i, row] of ROWS.entries()) {
    if (row.protocol !== 'etcd' && row.protocol !== 'Consul') continue;
    it.runIf(testsWithFile(row.runner.file))(
      titleOf(row),
      async () => {
        const stage = BY_CERTIFICATE.test(row.library) ? byCertificate : bySecret;
        const acquire = row.runner.open(stage, row.recipe);
        const held = await acquire(`pay/job${i}`);
        const requireLogin = (is: boolean) => setAuth(admin, is);
        await whileOverfull('redis', cluster.members[0]!.ports.redis, requireLogin, async () => {
          await held.renew?.();
          await held.release();
        });
        await takeTurns(acquire, `pay/job${i}`);
        const refused = await askAsAdmin(`http://${admin}/api/tenants/findings`);
        expect(await refused.json()).toEqual({ findings: [] });
      },
      180_000,
    );
  }
});

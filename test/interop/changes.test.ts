// @module-tag release

// Settings that third-party clients break are traced and restored, after all members were killed.
import { expect, it, onTestFinished } from 'vitest';
import { connect } from '../../packages/client/src/index.ts';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { freePort } from '../support/ports.ts';
import { testsWith } from '../support/tools.ts';
import { Command } from './consul/command.ts';
import { CONSUL, clientEnvironment, testsWithFile } from './consul/servers.ts';
import { hasKazoo, PYTHON } from './zookeeper/real-zookeeper.ts';

function run(words: string[], input = '', env = process.env): Promise<string> {
  const command = new Command(words, { env });
  command.process.stdin!.end(input);
  return command.succeeds();
}

it.runIf(testsWith('etcdctl') && testsWithFile(CONSUL) && (hasKazoo || process.env.CI))(
  'names the author of a change and undoes it, after a compaction and a restart',
  async () => {
    const consulAddress = `127.0.0.1:${await freePort()}`;
    const cluster = await Cluster.start(3, ['--election-timeout=3s'], {
      env: (name) => (name === 'n2' ? { LOCKSTEP_LISTEN_CONSUL: consulAddress } : {}),
    });
    onTestFinished(() => cluster.stop());
    const [n1, n2] = cluster.members as [Member, Member];
    const admin = `127.0.0.1:${n1.ports.admin}`;
    const lockstep = (line: string) =>
      run([process.execPath, MAIN, ...line.split(' '), '--admin', admin]);
    const endpoints = `127.0.0.1:${n2.ports.etcd}`;
    const etcdctl = (line: string, input?: string) =>
      run(['etcdctl', '--endpoints', endpoints, ...line.split(' ')], input);
    const consul = (line: string) =>
      run([CONSUL, 'kv', ...line.split(' ')], '', clientEnvironment(consulAddress));
    const kazoo = (code: string) =>
      run([
        PYTHON,
        '-c',
        `from kazoo.client import KazooClient
from kazoo.security import CREATOR_ALL_ACL
zk = KazooClient('127.0.0.1:${n2.ports.zookeeper}', timeout=40)
zk.start(60); zk.add_auth('digest', 'deploy:pw')
${code}
zk.stop()`,
      ]);
    const setAll = (value: string) =>
      etcdctl(
        'txn -w json',
        `\n${[...'abc'].map((key) => `put /app/${key} ${value}\n`).join('')}\n\n`,
      );

    await setAll('good');
    await kazoo(
      "zk.create('/app/a', b'good', makepath=True); zk.create('/app/b', None, CREATOR_ALL_ACL)",
    );
    await consul('put -flags=7 app/a good');
    const scopes = ['/app/', '/app/ --protocol zookeeper', 'app/ --protocol consul'];
    for (const scope of scopes) await lockstep(`track ${scope}`);
    const { header } = JSON.parse(await setAll('bad'));
    await kazoo(
      "t = zk.transaction(); t.set_data('/app/a', b'bad'); t.delete('/app/b'); t.commit()",
    );
    await consul('put app/a bad');
    await etcdctl(`compact ${header.revision}`);
    await Promise.all(cluster.members.map((member) => member.stop()));
    for (const member of cluster.members) member.start();
    await cluster.allHealthy();
    const missing = async () =>
      (await (await fetch(`http://${admin}/api/changes?key=a`)).json()).missing;
    await expect.poll(missing).toEqual([]);

    const client = await connect({ endpoints });
    onTestFinished(() => client.close());
    const seen: string[] = [];
    await client.config('/app/', (keys) => seen.push([...keys.values()].join()));
    const authors = ['grpc-go', 'user deploy', 'Go-http-client'];
    for (const [at, scope] of scopes.entries()) {
      const listed = await lockstep(`changes ${scope}`);
      expect(listed).toMatch(
        new RegExp(`${authors[at]}.*from 127.0.0.1:\\d+ via n2\n[^]*- good\n +\\+ bad`),
      );
      await lockstep(`rollback ${scope} ${/--to \d+/.exec(listed)![0]} --yes`);
    }
    await expect.poll(() => seen).toEqual(['bad,bad,bad', 'good,good,good']);
    const read =
      "print(zk.get('/app/a')[0], zk.get('/app/b')[0], zk.get_acls('/app/b')[0][0].id.scheme)";
    expect(await kazoo(read)).toBe("b'good' None digest\n");
    expect(await consul('get -detailed app/a')).toMatch(/Flags +7\n.*Value +good/s);

    await kazoo("zk.delete('/app/b'); zk.ensure_path('/app/b')");
    await lockstep(`rollback ${scopes[1]} --to ${header.revision} --yes`);
    expect(await kazoo(read)).toBe("b'good' None digest\n");
  },
);

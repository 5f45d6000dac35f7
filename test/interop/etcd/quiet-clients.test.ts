// @module-tag release

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../support/cluster.ts';
import { Etcd } from '../../support/etcd.ts';
import { spawnTied } from '../../support/processes.ts';
import { setOptionAt } from '../../support/set-option.ts';
import { testsWith } from '../../support/tools.ts';

const PATIENTLY = { timeout: 120_000, interval: 200 };

it.runIf(testsWith('etcdctl'))(
  'a quiet watch and a waiting lock outlast a compaction, a kill and a staggered start',
  async () => {
    const cluster = await Cluster.start(3);
    onTestFinished(() => cluster.stop());
    const [first, ...others] = cluster.members;
    await setOptionAt(first, 'etcd-auto-compaction-revisions', 20);
    function etcdctl(...words: string[]): () => string {
      const child = spawnTied('etcdctl', [`--endpoints=127.0.0.1:${first.ports.etcd}`, ...words], {
        stdio: 'pipe',
      });
      onTestFinished(() => void child.kill('SIGKILL'));
      let output = '';
      for (const stream of [child.stdout!, child.stderr!])
        stream.on('data', (text) => (output += text));
      return () => output;
    }
    const etcd = new Etcd(first.ports.etcd);
    onTestFinished(() => etcd.close());
    await etcd.put('job/holder', '');
    const [watch, lock] = [
      etcdctl('watch', '--prefix', 'quiet/'),
      etcdctl('lock', '--ttl=600', 'job'),
    ];
    await expect
      .poll(() => etcd.put('quiet/a', 'before').then(watch), PATIENTLY)
      .toContain('before');
    await expect.poll(async () => (await etcd.prefix('job/')).count, PATIENTLY).toBe(2);

    const revision = (await first.status())!.self.revision + 50;
    for (let i = 0; i < 50; i++) {
      await etcd.put(`orders/${i}`, '');
      await etcd.delete(`orders/${i}`);
    }
    const readOld = () => etcd.range({ key: Buffer.from('a'), revision }).then(String, String);
    await expect.poll(readOld, PATIENTLY).toContain('compacted');

    await Promise.all(cluster.members.map((member) => member.stop('SIGKILL')));
    first.start();
    await sleep(20_000);
    for (const member of others) member.start();
    await cluster.allHealthy();
    etcdctl('put', 'quiet/a', 'after');
    etcdctl('del', 'job/holder');
    await expect.poll(watch, PATIENTLY).toContain('after');
    await expect.poll(lock, PATIENTLY).toMatch(/^job\/\w+$/m);
  },
);

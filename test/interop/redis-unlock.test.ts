// @module-tag release

import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../support/cluster.ts';
import { LockStreamClient } from '../support/lock-stream.ts';
import { Redis } from '../support/redis.ts';
import { until } from '../support/until.ts';
import { testsWithFile } from './consul/servers.ts';
import { REDISSON } from './redis/lock-client.ts';

it.runIf(testsWithFile(REDISSON))(
  "wakes the waiters of Redisson's locks after a forced release",
  async () => {
    const cluster = await Cluster.start(1);
    onTestFinished(() => cluster.stop());
    const { ports } = cluster.members[0]!;
    const live = await LockStreamClient.open(ports.admin);
    const source = join(import.meta.dirname, 'redis/locks/redisson/Unlocked.java');
    const java = spawn('java', ['-cp', join(REDISSON, '*'), source, String(ports.redis)]);
    onTestFinished(() => void java.kill());
    let output = '';
    java.stdout.on('data', (chunk) => {
      output += chunk;
    });
    const redis = await Redis.open(ports.redis);
    onTestFinished(() => redis.close());
    await until(async () => (await redis.call('PUBSUB', 'CHANNELS')).length === 3, 120_000);
    for (const name of ['plain', 'fair', 'rw']) {
      const headers = { 'content-type': 'application/json' };
      const init = { method: 'POST', headers, body: JSON.stringify({ name, force: true }) };
      expect((await fetch(`http://127.0.0.1:${ports.admin}/api/unlock`, init)).status).toBe(200);
      await until(
        () => output.includes(`granted ${name}`),
        30_000,
        () => name,
      );
    }
    await live.until(() => live.events.length >= 12);
    const kindsOf = (lock) =>
      live.events.filter(({ name }) => name === lock).map(({ kind }) => kind);
    for (const name of ['plain', 'fair', 'rw']) {
      expect(kindsOf(name)).toEqual(['granted', 'forced', 'granted', 'released']);
    }
    expect(live.events).toHaveLength(12);
  },
);

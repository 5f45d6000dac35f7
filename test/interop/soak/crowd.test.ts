// @module-tag search

import { expect, it, onTestFinished } from 'vitest';
import { isLong } from '../../support/rounds.ts';
import { startSecureCluster } from '../../support/secure-cluster.ts';
import { startClients } from './clients.ts';

it.runIf(isLong)(
  '3,000 go-zookeeper clients with mutual TLS keep their sessions when the leader restarts',
  async () => {
    const stage = await startSecureCluster();
    onTestFinished(stage.stop);
    const clients = startClients(stage, 3000);
    onTestFinished(() => void clients.kill());
    const counts = { ready: 0, load: 0, error: 0, noticed: 0, done: 0 };
    let restarts: Promise<unknown> | undefined;
    // The second leader also has half of the first one's clients.
    async function restartLeader(): Promise<void> {
      const leader = await stage.cluster.leader();
      await leader.stop('SIGTERM');
      expect(leader.exitCode).toBe(0);
      leader.start();
      await stage.cluster.allHealthy();
    }
    for await (const { kind } of clients.reports) {
      counts[kind]++;
      if (kind === 'ready') restarts = restartLeader().then(restartLeader).finally(clients.end);
    }
    await restarts;
    expect(counts).toMatchObject({ noticed: 0, done: 1 });
    expect(counts.error, 'disconnects').toBeGreaterThan(800);
  },
);

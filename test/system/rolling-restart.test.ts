// @module-tag release

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster } from '../support/cluster.ts';
import { HeldSessions } from '../support/held-sessions.ts';
import { rounds } from '../support/rounds.ts';
import { until } from '../support/until.ts';

const SESSIONS = rounds(100, 1000);
/** Three members stop and start within it, also on a busy machine. */
const TIMEOUT_MS = 40_000;

describe('members restarted one by one', () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start();
  });
  afterAll(() => cluster?.stop());

  it(`${SESSIONS} ZooKeeper sessions live on`, async () => {
    const ports = cluster.members.map(({ ports }) => ports.zookeeper);
    const sessions = await HeldSessions.open(ports, SESSIONS, TIMEOUT_MS);
    for (const member of cluster.members) {
      await member.stop('SIGTERM');
      member.start();
      await cluster.allHealthy();
    }
    await until(() => sessions.connected + sessions.lost >= SESSIONS, 30_000);
    expect(sessions.lost).toBe(0);
    // Each was at one of the members that stopped.
    expect(sessions.reconnects).toBeGreaterThanOrEqual(SESSIONS);
    sessions.close();
  });
});

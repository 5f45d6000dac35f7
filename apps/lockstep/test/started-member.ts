import { ETCD } from '@lockstep/adapter-etcd';
import { caughtUp } from '@lockstep/replica';
import { pino } from 'pino';
import { ADAPTERS } from '../src/adapters/registry.ts';
import { openMember } from '../src/commands/run/serve/open-member.ts';
import { openMemberData } from '../src/member/data.ts';
import { readServeSettings } from '../src/settings/sources.ts';

const NO_PEERS = { start() {}, setPeers() {}, close: (done: () => void) => done() };

/** Starts a sole member as `serve` does, but without ports. Returns what it serves, and stops it. */
export async function served(directory: string): Promise<{ keys: number; revision: number }> {
  const { settings: read } = readServeSettings({ 'data-dir': directory }, {});
  const settings = {
    ...read,
    'heartbeat-interval': '2ms',
    'election-timeout': '10ms',
    'request-timeout': '60s',
  };
  const data = await openMemberData(settings, () => {});
  try {
    const log = pino({ level: 'error' });
    const replica = await openMember(settings, data.initial, data, NO_PEERS, log, ADAPTERS, {});
    await caughtUp(replica);
    const found = { keys: replica.state.size(ETCD), revision: replica.state.revision };
    await new Promise<void>((closed) => replica.close(closed));
    return found;
  } finally {
    await data.release();
  }
}

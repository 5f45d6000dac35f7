import { setTimeout as sleep } from 'node:timers/promises';
import type { Bridge, BridgeChange, BridgeChangeReply, BridgeList } from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { askAny, sendAny } from '../client/admin-client.ts';
import { AdminFailure } from '../client/admin-failure.ts';
import { printJson } from '../client/output.ts';
import { printTable } from '../client/table.ts';

interface BridgeFlags {
  readonly admin: readonly string[];
  readonly json?: boolean | undefined;
  readonly reason?: string | undefined;
}

/** The status while the lock is in use in several places, and how long to wait for a gap. */
const LOCKED = 423;
const PATIENCE_MS = 10_000;
const RETRY_MS = 100;

function placesText({ name, places }: Bridge): string {
  const star = name.endsWith('*') ? '*' : '';
  return places
    .map(({ protocol, location, suffix = '' }) => `${protocol} ${location}${star}${suffix}`)
    .join(', ');
}

export async function printBridges({ admin, json }: BridgeFlags): Promise<void> {
  const list = await askAny<BridgeList>(admin, '/api/bridges');
  if (json) printJson(list);
  else if (list.bridges.length === 0) console.log('no lock is bridged; see `lockstep bridge add`');
  else {
    const rows = list.bridges.map((bridge) => [bridge.name, placesText(bridge)]);
    printTable(['name', 'places'], rows);
  }
}

export async function sendBridgeChange(
  addresses: readonly string[],
  change: BridgeChange,
): Promise<BridgeChangeReply> {
  for (const untilMs = performance.now() + PATIENCE_MS; ; await sleep(RETRY_MS)) {
    try {
      return await sendAny<BridgeChangeReply>(addresses, '/api/bridges', change);
    } catch (error) {
      const isBusy = error instanceof AdminFailure && error.status === LOCKED;
      if (!isBusy || performance.now() > untilMs) throw error;
    }
  }
}

export async function changeBridge(change: BridgeChange, flags: BridgeFlags): Promise<void> {
  const { admin, json, reason } = flags;
  const reply = await sendBridgeChange(admin, { ...change, ...(reason && { reason }) });
  const { bridge, changed } = reply;
  const bridged = `is ${changed ? '' : 'already '}bridged: ${placesText(bridge)}`;
  const text = change.action === 'add' ? bridged : 'is no longer bridged';
  if (json) printJson(reply);
  else console.log(printable(`${bridge.name} ${text}`));
}

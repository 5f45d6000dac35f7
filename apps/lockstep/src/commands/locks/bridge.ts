import { setTimeout as sleep } from 'node:timers/promises';
import type { Bridge, BridgeChange, BridgeChangeReply, BridgeList } from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { commandLine, named, shownName } from '@lockstep/model/names';
import { askAny, sendAny } from '../../client/admin-client.ts';
import { AdminFailure } from '../../client/admin-failure.ts';
import { printJson, shellWord } from '../../client/output.ts';
import { printTable } from '../../client/table.ts';

interface BridgeFlags {
  readonly admin: readonly string[];
  readonly json?: boolean | undefined;
  readonly reason?: string | undefined;
}

/** HTTP status while the lock is in use in several places. The change is then retried. */
const LOCKED = 423;
const PATIENCE_MS = 10_000;
const RETRY_MS = 100;

function allowedText({ crossAuthentication, literal }: Bridge): string {
  const flags = [crossAuthentication && '--cross-authentication', literal && '--literal'];
  return flags.filter(Boolean).join(' ');
}

function placesText({ name, places }: Bridge): string {
  const star = name.endsWith('*') ? '*' : '';
  return places
    .map(
      ({ protocol, location, suffix = '' }) => `${protocol} ${shownName(location)}${star}${suffix}`,
    )
    .join(', ');
}

export async function printBridges({ admin, json }: BridgeFlags): Promise<void> {
  const list = await askAny<BridgeList>(admin, '/api/bridges');
  if (json) printJson(list);
  else if (list.bridges.length === 0) console.log('no lock is bridged; see `lockstep bridge add`');
  else {
    const columns = list.bridges.some(allowedText) ? 3 : 2;
    const rows = list.bridges.map((one) => [
      shownName(one.name),
      placesText(one),
      allowedText(one),
    ]);
    printTable(
      ['name', 'places', 'allowed'].slice(0, columns),
      rows.map((row) => row.slice(0, columns)),
    );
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
  if (json) printJson(reply);
  else for (const line of replyLines(change, reply)) console.log(printable(line));
  for (const text of warningsOf(change, reply)) console.error(printable(`warning: ${text}`));
}

function replyLines(change: BridgeChange, reply: BridgeChangeReply): string[] {
  const { bridge, changed, keys = [] } = reply;
  if (change.action === 'remove') return [`${bridge.name} is no longer bridged`];
  if (change.action === 'allow') return [`${bridge.name} has ${allowedText(bridge)}`];
  const rest = bridge.name.endsWith('*') ? ', with the same text in place of the *' : '';
  const omitted = (change.places ?? []).filter(({ location }) => location === null);
  return [
    `${bridge.name} is ${changed ? '' : 'already '}bridged: ${placesText(bridge)}`,
    ...(keys.length > 0 ? [`Clients must use exactly these names${rest}:`] : []),
    ...keys.map(
      ({ protocol, what, key }) =>
        `  ${`${protocol} ${what}`.padEnd(25)} ${shellWord(shownName(key))}`,
    ),
    ...omitted.map(({ protocol }) => `Left out: ${protocol}. Its clients do not share this lock.`),
  ];
}

function warningsOf(change: BridgeChange, { warnings = [] }: BridgeChangeReply): readonly string[] {
  if (change.action !== 'add') return [];
  // etcd's own examples end a lock's name with a slash, and its clients then add another.
  const prefixes = (change.places ?? []).flatMap(({ protocol, location }) => {
    if (protocol !== 'etcd' || change.name.endsWith('*') || !location?.match(/[^/]\/$/)) return [];
    const instead = commandLine`${named(`${location}/`)}`;
    return (
      `--etcd names the prefix of the keys. If clients pass ${shellWord(shownName(location))} ` +
      `as the lock's name, bridge ${instead} instead.`
    );
  });
  return [...warnings, ...prefixes];
}

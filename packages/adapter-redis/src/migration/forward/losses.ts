// What works at the old server and would not after the switch. A refused check is a risk too.

import { SINCE } from '@lockstep/model';
import type { StateView } from '@lockstep/state-machine';
import type { RespClient } from '../../client/resp-client.ts';
import { commandTable } from '../../commands/command-table.ts';
import { forwardingOf, USES_MAX } from '../../state/forwarding.ts';
import { normalizeNotifyFlags, notifyKeyspaceEvents } from '../../state/notification.ts';
import { librariesAt } from './copy.ts';
import type { Surveyed } from './fence.ts';
import { attempt, fieldsOf, isBefore7 } from './old-server.ts';
import { refusedCalls } from './trial.ts';

const NOTIFY = 'notify-keyspace-events';
/** Replicas, Sentinels, operators and the copy itself send these. */
const HOUSEKEEPING = new Set(
  `psync sync replconf replicaof slaveof failover save bgsave bgrewriteaof lastsave shutdown module
  commandlog hotkeys lolwut debug post hpttl`.split(/\s+/),
);

function recordedRisks(reader: StateView): string[] {
  const { lacking = [], isRecorded } = forwardingOf(reader) ?? {};
  const risks = lacking.map(
    ({ what, clients }) => `Lockstep lacks ${what}, used by ${clients.join(', ')}.`,
  );
  if (lacking.length >= USES_MAX) risks.push('Lockstep may lack more: its list is full.');
  if (isRecorded) return risks;
  const cause = `Forwarding began below feature level ${SINCE.redisCutOverReport}`;
  return [
    ...risks,
    `${cause}, so clients may use options that Lockstep lacks and has not recorded.`,
  ];
}

/** The server's counters include direct clients, and calls from any script. */
async function countedRisks(reader: StateView, client: RespClient): Promise<string[]> {
  const text = await attempt(client, 'INFO', 'commandstats');
  if (typeof text !== 'string' || !text.includes('cmdstat_')) {
    return ['The old server forbids INFO commandstats, so scripts may call what Lockstep lacks.'];
  }
  const recorded = forwardingOf(reader)?.lacking?.map(({ what }) => what.split(' ')[0]) ?? [];
  const names = [...text.matchAll(/^cmdstat_([\w.-]+)[^:]*:calls=[1-9]/gm)]
    .map(([, name]) => name!.toLowerCase())
    .filter((name) => !commandTable.has(name) && !HOUSEKEEPING.has(name))
    .map((name) => name.toUpperCase())
    .filter((name) => !recorded.includes(name));
  if (names.length === 0) return [];
  return [
    `Lockstep lacks ${[...new Set(names)].sort().join(', ')}, which the old server has run for ` +
      'scripts or direct clients; if that has ended, run CONFIG RESETSTAT there.',
  ];
}

/** `notifyFlags` are the old server's classes of notifications that Lockstep has. */
export async function lossesAt(
  reader: StateView,
  { client, info }: Surveyed,
): Promise<{ risks: string[]; notifyFlags: string }> {
  const [settings, libraries, counted] = await Promise.all([
    attempt(client, 'CONFIG', 'GET', NOTIFY),
    librariesAt(client),
    countedRisks(reader, client),
  ]);
  const risks = [...recordedRisks(reader), ...counted];
  const flags = fieldsOf(settings)[NOTIFY];
  const letters = [...(flags ?? '')];
  const notifyFlags = letters.filter((one) => normalizeNotifyFlags(one)).join('');
  const after = reader.option(notifyKeyspaceEvents) || notifyFlags;
  const lost = letters.filter(
    (one) => normalizeNotifyFlags(after + one) !== normalizeNotifyFlags(after),
  );
  const option = `the cluster option ${notifyKeyspaceEvents.name}`;
  if (flags === undefined) {
    risks.push(
      `The old server forbids CONFIG GET ${NOTIFY}, so subscribers may stop getting keyspace ` +
        `notifications; if they need them, set ${option} first (now '${after}').`,
    );
  } else if (lost.length > 0) {
    risks.push(
      `Keyspace notifications '${lost.join('')}' would stop: ${option} would be '${after}'.`,
    );
  }
  if (libraries === undefined && !isBefore7(info)) {
    risks.push('The old server forbids FUNCTION LIST, so any functions stay behind.');
  }
  for (const what of refusedCalls(libraries?.join('\n') ?? '')) {
    risks.push(`Lockstep lacks ${what}, used by a function.`);
  }
  if (Number(info.evicted_keys) > 0) {
    risks.push('The old server evicts keys when it is full, but Lockstep then refuses writes.');
  }
  return { risks, notifyFlags };
}

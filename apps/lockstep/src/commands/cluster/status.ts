import { styleText } from 'node:util';
import type { ForwardingView } from '@lockstep/adapter-redis';
import type { ClusterStatus, MemberStatus } from '@lockstep/admin';
import { formatBytes, printable } from '@lockstep/model';
import { lookupAs } from '@lockstep/transport';
import { askAny, askOne, askStatus } from '../../client/admin-client.ts';
import type { AdminFailure } from '../../client/admin-failure.ts';
import { forTerminal, printJson } from '../../client/output.ts';
import { describeForwarding, FORWARDING_PATH } from '../../client/redis-forwarding.ts';
import { type Cell, green, printTable, red } from '../../client/table.ts';
import { PROTOCOLS } from '../../settings/options.ts';
import { releaseOf } from '../../version.ts';

/** Prints one row per member of the cluster, asking each for its own view. */
export async function printStatus(addresses: readonly string[], json: boolean): Promise<void> {
  const { self, members: reported } = await askStatus(addresses);
  const members = reported.map((member) => ({ ...member, version: releaseOf(member) }));
  const causes = new Map<number, string>();
  const rows = await Promise.all(
    members.map(async (member) => {
      if (member.id === self.id) return self;
      if (member.admin === '') return undefined;
      const ip = self.peers.find(({ id }) => id === member.id)?.ip;
      const row = await askMember(member, ip);
      if (typeof row !== 'string') return row;
      causes.set(member.id, row);
      return undefined;
    }),
  );
  const levelHold = [self, ...rows].find(
    (row) => row?.levelHold && row.featureLevel >= self.featureLevel,
  )?.levelHold;
  // A protected member refuses anonymous callers.
  const view = await askAny<ForwardingView>(addresses, FORWARDING_PATH).catch(() => undefined);
  const forwarding = view && describeForwarding(view);
  if (json) {
    const listed = members.map((m, i) => ({ ...m, status: rows[i] }));
    printJson({ members: listed, ...(forwarding && { redisForwarding: view }) });
    return;
  }
  const head = [
    'member',
    'version',
    'role',
    'term',
    'applied',
    'revision',
    'state hash',
    ...PROTOCOLS,
    'health',
  ];
  const lines = members.map((member, i) => {
    const row = rows[i];
    const version = member.version === '' ? '-' : `${member.version} (${member.featureLevel})`;
    const unstarted = member.version === '' ? ', not started' : '';
    const name = `${member.name || `member ${member.id}`}${unstarted}`;
    const role = member.learner ? 'learner' : (row?.role ?? '');
    const why = causes.get(member.id) ?? 'no answer';
    return row === undefined ? silentRow(name, version, why) : statusRow(row, version, role);
  });
  printTable(head, lines);
  console.log(levelLine(forTerminal({ ...self, levelHold }), forTerminal(members)));
  if (self.memoryLimitBytes || self.outOfSpace) console.log(spaceLine(forTerminal(self)));
  if (forwarding) console.log(printable(forwarding));
  if (rows.some((row) => row === undefined)) process.exitCode = 1;
}

/**
 * Gives the member's own view, or why there is none if that is more than silence.
 * A DNS cache may still have a moved member's old address, so `ip` gets a second try. That needs
 * TLS: outside the members' network, the same IP address may belong to any machine.
 */
async function askMember(
  { id, admin }: ClusterStatus['members'][number],
  ip: string | undefined,
): Promise<MemberStatus | string | undefined> {
  let cause: string | undefined;
  const hasSecondTry = ip !== undefined && admin.startsWith('https://');
  for (const lookup of hasSecondTry ? [undefined, lookupAs(ip)] : [undefined]) {
    try {
      const { self } = await askOne<ClusterStatus>(admin, '/status', undefined, lookup);
      // Another member may have got the old address, and one certificate may name both.
      if (self.id === id) return self;
      cause = `its admin address leads to ${self.name}`;
    } catch (error) {
      if ((error as AdminFailure).kind === 'denied') return 'needs the admin token';
    }
  }
  return cause;
}

/** The cluster's feature level, and the members that must be upgraded before it can rise. */
function levelLine(self: MemberStatus, members: ClusterStatus['members']): string {
  const newest = Math.max(...members.map((member) => member.featureLevel));
  const line = `feature level ${self.featureLevel}`;
  if (newest <= self.featureLevel) return line;
  const older = members.filter((member) => member.featureLevel < newest).map(({ name }) => name);
  const verb = older.length > 1 ? 'are' : 'is';
  const upgraded = `${older.join(', ') || 'the leader'} ${verb} upgraded`;
  if (self.levelHold === undefined) return `${line}; ${newest} follows once ${upgraded}`;
  const { level, members: holders } = self.levelHold;
  const held = `held at ${level} by --max-feature-level on ${holders.join(', ')}`;
  const first = older.length === 0 ? '' : `once ${upgraded}, `;
  return `${line}, ${held}; ${first}\`lockstep upgrade finalize\` raises it to ${newest}`;
}

function spaceLine({ memoryBytes = 0, memoryLimitBytes, outOfSpace }: MemberStatus): string {
  const limit = memoryLimitBytes ? ` of ${formatBytes(memoryLimitBytes)}` : '';
  const line = `memory for data: ${formatBytes(memoryBytes)}${limit}`;
  if (!outOfSpace) return line;
  const cause = memoryLimitBytes && memoryBytes >= memoryLimitBytes ? 'memory limit' : 'quota';
  return `${line}; ${styleText('red', `${cause} reached, writes that add data are refused`)}`;
}

function statusRow(row: MemberStatus, version: string, part: string): Cell[] {
  const health = row.health === 'ok' && !row.leader ? 'no leader' : row.health;
  const role = row.role === 'leader' ? green('leader') : part;
  return [
    row.name,
    version,
    role,
    String(row.term),
    `${row.appliedIndex}/${row.commitIndex}`,
    String(row.revision),
    row.stateHash,
    ...PROTOCOLS.map((protocol) => addressCell(row, protocol)),
    health === 'ok' ? health : red(health),
  ];
}

export function addressCell(
  { addresses }: Pick<MemberStatus, 'addresses'>,
  protocol: string,
): string {
  const tls = addresses[`${protocol}-tls`];
  return [addresses[protocol], tls && `${tls} (TLS)`].filter(Boolean).join(', ') || '-';
}

const silentRow = (name: string, version: string, why: string): Cell[] => [
  name,
  version,
  red(why),
  ...Array<string>(5 + PROTOCOLS.length).fill('-'),
];

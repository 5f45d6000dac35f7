import type { MemberAction, MemberRow, MemberTable } from '@lockstep/admin';
import { LockstepError } from '@lockstep/model';
import { askMembers, sendAny } from '../../client/admin-client.ts';
import { forTerminal, printJson, printResult } from '../../client/output.ts';
import { suggested } from '../../client/suggested-command.ts';
import { type Cell, green, printTable } from '../../client/table.ts';
import { accepted, checkValue, formatAddress, parseAddress } from '../../settings/option-value.ts';
import { PROTOCOLS } from '../../settings/options.ts';
import { awaitCatchUp } from './catch-up.ts';
import { addressCell } from './status.ts';

export interface ChangeFlags {
  readonly admin: readonly string[];
  readonly json?: true;
  readonly reason?: string;
  /** Wait for a member that is not running yet. */
  readonly wait?: true;
}

export async function printMembers(addresses: readonly string[], json: boolean): Promise<void> {
  const { members } = await askMembers(addresses);
  if (json) {
    printJson({ members });
    return;
  }
  const ports = [...PROTOCOLS, 'admin'];
  printTable(
    ['id', 'name', 'role', 'peer', ...ports],
    members.map((member) => [
      member.etcdId,
      nameOf(member),
      partOf(member),
      member.peerAddress,
      ...ports.map((port) => addressCell(member, port)),
    ]),
  );
}

/** The extra flags and advice for starting a member of a cluster with peer TLS. */
const secureStart = (name: string): string[] => [
  '    --peer-cert-file CERT --peer-key-file KEY --peer-trusted-ca-file CA',
  '',
  'The members use peer TLS: CERT must be signed by CA. If `lockstep init` set up this cluster,',
  `start the folder from \`lockstep init member ${name}=HOST\` instead.`,
];

export async function addMember(
  name: string,
  peer: string,
  learner: boolean,
  flags: ChangeFlags,
): Promise<void> {
  // Validate now: `serve` would refuse to start with an invalid name.
  checkValue('name', { kind: 'name' }, name);
  const peerAddress = addressOf('--peer', peer);
  const before = await askMembers(flags.admin);
  if (before.members.some((member) => member.name === name)) {
    throw new LockstepError('INVALID_OPTION', 'name', `'${name}'`, 'another member has it');
  }
  const table = await change({ action: 'add', name, peerAddress, learner }, flags);
  const { members, changed, secured } = forTerminal(table);
  const added = members.find(({ id }) => id === changed);
  const others = members.filter(({ id, started }) => id !== changed && started);
  const cluster = [...others, { name, peerAddress }]
    .map((member) => `${member.name}=${member.peerAddress}`)
    .join(',');
  const lines = [
    `${name} is added as ${learner ? 'learner' : 'future voter'} ${added?.etcdId}.`,
    '',
    `If ${name} was a member at this address before, start it with its old settings, an empty data`,
    'directory and --initial-cluster-state existing. Otherwise start it with:',
    '',
    `  lockstep serve --name ${name} --data-dir DIR --listen-peer ${peerAddress} \\`,
    `    --initial-cluster ${cluster} \\`,
    `    --initial-cluster-state existing${secured ? ' \\' : ''}`,
    ...(secured ? secureStart(name) : []),
    '',
    'Add --listen-etcd, --listen-zookeeper, --listen-redis and --listen-admin for remote clients;',
    'otherwise they are on 127.0.0.1 and the standard ports.',
    '',
    learner
      ? `When it has caught up: ${suggested(`lockstep member promote ${name}`)}`
      : 'It is promoted automatically when it has caught up.',
  ];
  if (flags.json) printJson({ ...table, initialCluster: cluster });
  else console.log(lines.join('\n'));
  if (!flags.wait) return;
  await awaitCatchUp(flags.admin, changed!, true);
  if (!flags.json) console.log(`${name} has caught up${learner ? '' : ' and votes'}`);
}

/** Promotes a learner to voter. Waits for a running learner to catch up first. */
export async function promoteMember(which: string, flags: ChangeFlags): Promise<void> {
  const member = await find(flags.admin, which);
  if (member.role === 'learner') await awaitCatchUp(flags.admin, member.id, flags.wait === true);
  const table = await change({ action: 'promote', member: member.id }, flags);
  printResult(flags.json, table, `${nameOf(member)} votes`);
}

/** Removes a member permanently. A running member then stops by itself. */
export async function removeMember(which: string, flags: ChangeFlags): Promise<void> {
  const member = await find(flags.admin, which);
  const table = await change({ action: 'remove', member: member.id }, flags);
  const directory = member.started ? '; its data directory cannot be reused' : '';
  printResult(flags.json, table, `${nameOf(member)} is removed${directory}`);
}

/** Changes the peer address in a member's record. */
export async function updateMember(which: string, peer: string, flags: ChangeFlags): Promise<void> {
  const peerAddress = addressOf('--peer', peer);
  const member = await find(flags.admin, which);
  const table = await change({ action: 'update', member: member.id, peerAddress }, flags);
  const line = `${nameOf(member)} now has the peer address ${peerAddress}`;
  printResult(flags.json, table, `${line}; it was ${member.peerAddress}`);
}

/** Without `which`, the cluster chooses the new leader. */
export async function transferLeader(which: string | undefined, flags: ChangeFlags): Promise<void> {
  const target = which === undefined ? {} : { member: (await find(flags.admin, which)).id };
  const table = await change({ action: 'transfer-leader', ...target }, flags);
  const leader = table.members.find(({ id }) => id === table.changed);
  printResult(flags.json, table, `${leader?.name ?? 'another member'} is the leader`);
}

const change = (action: MemberAction, { admin, reason }: ChangeFlags): Promise<MemberTable> =>
  sendAny<MemberTable>(admin, '/members', { ...action, reason });

/** Finds a member by name, id or peer address. One added by another tool may have no name yet. */
async function find(addresses: readonly string[], which: string): Promise<MemberRow> {
  const { members } = await askMembers(addresses);
  const found = members.find(
    ({ name, etcdId, peerAddress }) => [name, etcdId, peerAddress].includes(which) && which !== '',
  );
  if (found !== undefined) return found;
  const names = members.map(({ name, peerAddress }) => name || `${peerAddress} (not started)`);
  throw new LockstepError(
    'INVALID_OPTION',
    'member',
    `'${which}'`,
    `there are ${names.join(', ')}`,
  );
}

const nameOf = ({ name, peerAddress }: MemberRow): string => name || `(at ${peerAddress})`;

function partOf({ role, started, caughtUp }: MemberRow): Cell {
  if (role === 'leader') return green('leader');
  if (role === 'voter') return role;
  const state = !started ? 'not started' : caughtUp ? 'caught up' : 'catching up';
  return `${role === 'learner' ? role : 'joining'}, ${state}`;
}

function addressOf(flag: string, text: string): string {
  const address = parseAddress(text);
  if (address !== undefined && address.port !== 0) return formatAddress(address);
  throw new LockstepError('INVALID_OPTION', flag, `'${text}'`, accepted({ kind: 'address' }));
}

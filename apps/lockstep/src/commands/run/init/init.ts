// `lockstep init` and its subcommands. The directory has a folder for each member, `admin`,
// `clients/NAME`, and `ca` with the keys of both CAs.
import { randomBytes } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { LockstepError, printable } from '@lockstep/model';
import { printJson, shellWord } from '../../../client/output.ts';
import { COLLECTOR } from '../../../settings/options.ts';
import { isDraft, replaceFile } from '../../replace-file.ts';
import {
  type Authority,
  createAuthority,
  createCertificate,
  filesOf,
  readAuthority,
  readCertificate,
  renewCertificate,
  subjectOf,
} from '../certificates.ts';
import {
  CLIENT_CERTIFICATE,
  CLIENT_KEY,
  certificateFiles,
  clientFolder,
  RUN,
  runScript,
} from './client-folder.ts';
import { createFolders, type Folder, foldersWith } from './folders.ts';
import {
  ADMIN,
  hasBackup,
  MEMBER_CERTIFICATE,
  memberFolder,
  readMember,
  SETTINGS_FILE,
  type Shared,
} from './member-folder.ts';
import {
  addressOf,
  basePortOf,
  checkName,
  hostOf,
  type PlannedMember,
  planMembers,
} from './members.ts';

export interface InitFlags {
  readonly dir?: string;
  readonly host?: readonly string[];
  readonly basePort?: number;
  readonly listen?: string;
  readonly days?: number;
  readonly json?: true;
}

/** Probes and tunnels reach a member by these hosts. */
const LOCAL_HOSTS = ['localhost', '127.0.0.1', '::1'];

export async function createCluster(words: readonly string[], flags: InitFlags): Promise<void> {
  const dir = directoryOf(flags);
  const members = planMembers(words, [], flags.basePort);
  const hosts = (flags.host ?? []).map((host) => hostOf('--host', host));
  const listen = listenOf(flags);
  if (existsSync(dir) && (!statSync(dir).isDirectory() || readdirSync(dir).length > 0)) {
    const names = statSync(dir).isDirectory() ? readdirSync(dir) : [];
    // `ca` gets its name last.
    const why =
      names.some(isDraft) && !names.includes('ca')
        ? 'an earlier `lockstep init` did not finish there; move it away, or choose another'
        : 'it is not an empty directory, and nothing is overwritten; choose another';
    throw new LockstepError('INVALID_OPTION', '--dir', `'${dir}'`, why);
  }
  // A client that trusts several clusters finds each CA by its name.
  const id = randomBytes(4).toString('hex');
  const memberCa = await createAuthority(`Lockstep member CA ${id}`);
  const clientCa = await createAuthority(`Lockstep client CA ${id}`);
  const adminToken = `${randomBytes(32).toString('hex')}\n`;
  const [memberCaPem, clientCaPem] = [memberCa.certPem, clientCa.certPem];
  const shared: Shared = { memberCaPem, clientCaPem, adminToken, members, state: 'new', listen };
  const folders = new Map<string, Folder>();
  for (const member of members) {
    const certificate = await certify(memberCa, member, hosts, flags);
    folders.set(join(dir, member.name), memberFolder(member, certificate, shared));
  }
  const admin = await createCertificate(clientCa, { name: ADMIN, hosts: [] }, flags.days);
  folders.set(join(dir, ADMIN), {
    ...clientFolder(admin, memberCaPem, members),
    'admin-token': adminToken,
  });
  folders.set(join(dir, 'ca'), {
    'member-ca.pem': memberCaPem,
    'member-ca-key.pem': memberCa.keyPem,
    'client-ca.pem': clientCaPem,
    'client-ca-key.pem': clientCa.keyPem,
  });
  createFolders(folders);
  const count = members.length;
  report(flags, { dir, members: members.map((one) => described(dir, one)) }, [
    `Wrote ${dir}. Keep it private: its folder ca can issue any certificate.`,
    ...(count % 2 === 0 ? [`${count} members tolerate no more failures than ${count - 1}.`] : []),
    '',
    ...members.map(portsLine),
    '',
    "Copy each member's folder to its host, and start it there:",
    '',
    ...members.map((member) => startLine(dir, member)),
    '',
    'Then make sure that the cluster has formed, check it and take a lock:',
    '',
    `  ${runOf(join(dir, ADMIN))} lockstep bootstrap`,
    `  ${runOf(join(dir, ADMIN))} lockstep status`,
    `  ${runOf(join(dir, ADMIN))} lockstep lock first -- printenv LOCKSTEP_TOKEN`,
    '',
    'Give each team a tenant, and a certificate that logs in as it:',
    '',
    `  ${runOf(join(dir, ADMIN))} lockstep tenant add NAME --certificate NAME`,
    `  lockstep init client NAME --dir ${shellWord(dir)}`,
  ]);
}

export async function createMember(word: string, flags: InitFlags): Promise<void> {
  const cluster = openCluster(flags);
  const { dir, members: others, memberFolders } = cluster;
  const [member, ...more] = planMembers([word], others, flags.basePort ?? basePortOf(others));
  if (member === undefined || more.length > 0) {
    throw new LockstepError('INVALID_OPTION', 'member', `'${word}'`, 'add one member at a time');
  }
  const members = [...others, member];
  const model = memberFolders[0]!;
  const shared: Shared = {
    memberCaPem: read(model, 'member-ca.pem'),
    clientCaPem: read(model, 'client-ca.pem'),
    // Prefer the admin's copy: a rotation on the members' machines leaves their folders here stale.
    adminToken: read(
      existsSync(join(dir, ADMIN, 'admin-token')) ? join(dir, ADMIN) : model,
      'admin-token',
    ),
    members,
    state: 'existing',
    listen: listenOf(flags),
  };
  // A certificate lists the member's own host first, then the hosts shared by all members.
  const [, ...common] = subjectOf(readCertificate(join(model, MEMBER_CERTIFICATE))).hosts;
  const hosts = [...common, ...(flags.host ?? []).map((host) => hostOf('--host', host))];
  const certificate = await certify(await authorityOf(dir, 'member'), member, hosts, flags);
  const files = memberFolder(member, certificate, shared);
  // The command can be repeated only until the member's folder exists.
  createFolders(new Map([[join(dir, member.name), files]]), () => {
    for (const folder of cluster.clientFolders) replaceFile(join(folder, RUN), runScript(members));
  });
  const admin = `${runOf(join(dir, ADMIN))} lockstep member`;
  report(flags, described(dir, member), [
    portsLine(member),
    ...backupAdvice(memberFolders, join(dir, member.name)),
    `Wrote ${join(dir, member.name)}. Add the member, copy the folder to its host and start it:`,
    '',
    `  ${admin} add ${member.name} --peer ${shellWord(addressOf(member, 'peer'))} --voter`,
    startLine(dir, member),
  ]);
}

/** The settings are not copied: scripts append them to the new file, and YAML takes a key once. */
function backupAdvice(others: readonly string[], folder: string): string[] {
  const model = others.find(hasBackup);
  if (model === undefined) return [];
  const [from, to] = [model, folder].map((one) => join(one, SETTINGS_FILE));
  return [`This cluster has a backup. Copy the backup-* settings from ${from} to ${to}.`];
}

export async function createClient(name: string, flags: InitFlags): Promise<void> {
  checkName('client name', name);
  const { dir, members } = openCluster(flags);
  const authority = await authorityOf(dir, 'client');
  const certificate = await createCertificate(authority, { name, hosts: [] }, flags.days);
  const folder = join(dir, 'clients', name);
  const files = clientFolder(certificate, read(dir, 'ca/member-ca.pem'), members);
  createFolders(new Map([[folder, files]]));
  const tenant = name.toLowerCase().replaceAll('.', '-');
  const tryIt = [
    'Add its tenant, unless that exists, and try it:',
    '',
    `  ${runOf(join(dir, ADMIN))} lockstep tenant add ${tenant} --certificate ${name}`,
    `  ${runOf(folder)} lockstep lock ${tenant}/first -- printenv LOCKSTEP_TOKEN`,
  ];
  report(flags, { name, folder }, [
    `Wrote ${folder}. The client needs ca.pem, ${CLIENT_CERTIFICATE} and ${CLIENT_KEY}.`,
    ...(name === COLLECTOR ? ['It can read all metrics, and needs no tenant.'] : tryIt),
  ]);
}

/** Signs everything before it replaces anything. */
export async function renewAll(flags: InitFlags): Promise<void> {
  const { dir, members, memberFolders, clientFolders } = openCluster(flags);
  const [memberCa, clientCa] = [await authorityOf(dir, 'member'), await authorityOf(dir, 'client')];
  const files = new Map<string, string>();
  for (const folder of memberFolders) {
    const path = join(folder, MEMBER_CERTIFICATE);
    files.set(path, await renewCertificate(memberCa, path, flags.days));
  }
  for (const folder of clientFolders) {
    const certPem = await renewCertificate(clientCa, join(folder, CLIENT_CERTIFICATE), flags.days);
    const keyPem = read(folder, CLIENT_KEY);
    const renewed = { ...certificateFiles({ certPem, keyPem }), [RUN]: runScript(members) };
    for (const [name, text] of Object.entries(renewed)) files.set(join(folder, name), text);
  }
  for (const [path, text] of files) replaceFile(path, text);
  const renewed = [...memberFolders, ...clientFolders];
  report(flags, { renewed }, [
    `Renewed the certificates in ${renewed.join(', ')}.`,
    `Copy each ${MEMBER_CERTIFICATE} to its member, which reads it without a restart.`,
    'Then give the clients their folders again.',
  ]);
}

interface WrittenCluster {
  readonly dir: string;
  readonly members: readonly PlannedMember[];
  readonly memberFolders: readonly string[];
  /** Includes the administrator's folder. */
  readonly clientFolders: readonly string[];
}

function openCluster(flags: InitFlags): WrittenCluster {
  const dir = directoryOf(flags);
  const memberFolders = foldersWith(dir, SETTINGS_FILE);
  if (memberFolders.length === 0 || !existsSync(join(dir, 'ca'))) {
    const why = "name the directory that `lockstep init` wrote, with ca and the members' folders";
    throw new LockstepError('INVALID_OPTION', '--dir', `'${dir}'`, why);
  }
  const clientFolders = [dir, join(dir, 'clients')].flatMap((parent) =>
    foldersWith(parent, CLIENT_CERTIFICATE),
  );
  return { dir, members: memberFolders.map(readMember), memberFolders, clientFolders };
}

function directoryOf({ dir = 'lockstep-cluster' }: InitFlags): string {
  // A printed path that begins with a dash would be taken for a flag.
  if (dir !== '') return dir.startsWith('-') ? `./${dir}` : dir;
  throw new LockstepError('INVALID_OPTION', '--dir', "''", 'accepts a directory');
}

function listenOf({ listen }: InitFlags): string | undefined {
  const bare = listen?.replace(/^\[(.*)\]$/, '$1');
  if (bare === undefined || (isIP(bare) !== 0 && !bare.includes('%'))) return bare;
  throw new LockstepError('INVALID_OPTION', '--listen', `'${listen}'`, 'accepts an IP address');
}

const authorityOf = (dir: string, kind: 'member' | 'client'): Promise<Authority> =>
  readAuthority(filesOf(join(dir, 'ca'), `${kind}-ca`));

const read = (folder: string, file: string): string => readFileSync(join(folder, file), 'utf8');

const certify = (
  authority: Authority,
  { name, host }: PlannedMember,
  common: readonly string[],
  { days }: InitFlags,
) =>
  createCertificate(
    authority,
    { name, hosts: [...new Set([host, ...common, ...LOCAL_HOSTS])] },
    days,
  );

const runOf = (folder: string): string => shellWord(join(folder, RUN));

const startLine = (dir: string, { name }: PlannedMember): string =>
  `  lockstep serve --config ${shellWord(join(dir, name, SETTINGS_FILE))}`;

function portsLine({ name, host, ports }: PlannedMember): string {
  const forClients = Object.entries(ports).filter(([port]) => port !== 'peer');
  return `${name} at ${host}: ${forClients.map((one) => one.join(' ')).join(', ')}`;
}

const described = (dir: string, member: PlannedMember): object => ({
  ...member,
  config: join(dir, member.name, SETTINGS_FILE),
});

function report({ json }: InitFlags, result: object, lines: readonly string[]): void {
  if (json) printJson(result);
  else console.log(lines.map(printable).join('\n'));
}

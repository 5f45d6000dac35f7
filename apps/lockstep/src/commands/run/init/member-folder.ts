// What a member's folder contains. Later commands read the members back from these folders.

import { isIP } from 'node:net';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { newPermit, PERMIT_FILE } from '../../../member/bootstrap-permit.ts';
import { readConfigFile } from '../../../settings/config-file.ts';
import { formatAddress, parseAddress, parseList } from '../../../settings/option-value.ts';
import type { OptionName } from '../../../settings/options.ts';
import { COLLECTOR } from '../../../settings/options.ts';
import type { KeyedCertificate } from '../certificates.ts';
import type { Folder } from './folders.ts';
import {
  addressOf,
  hostOf,
  isLoopback,
  type PlannedMember,
  PORT_NAMES,
  type PortName,
} from './members.ts';

export const SETTINGS_FILE = 'lockstep.yaml';
export const MEMBER_CERTIFICATE = 'member.pem';
/** The common name of the administrator's certificate. */
export const ADMIN = 'admin';

/** The same in every member's folder. */
export interface Shared {
  readonly memberCaPem: string;
  readonly clientCaPem: string;
  readonly adminToken: string;
  readonly members: readonly PlannedMember[];
  readonly state: 'new' | 'existing';
  readonly listen: string | undefined;
}

export function memberFolder(
  member: PlannedMember,
  { certPem, keyPem }: KeyedCertificate,
  shared: Shared,
): Folder {
  return {
    [SETTINGS_FILE]: settingsOf(member, shared),
    [MEMBER_CERTIFICATE]: certPem,
    'member-key.pem': keyPem,
    'member-ca.pem': shared.memberCaPem,
    'client-ca.pem': shared.clientCaPem,
    'admin-token': shared.adminToken,
    ...(shared.state === 'new' && { [`data/${PERMIT_FILE}`]: newPermit() }),
  };
}

const INITIAL_CLUSTER: Readonly<Record<Shared['state'], string>> = {
  new: 'This list identifies the cluster at the first start. A later edit changes no member.',
  existing: 'This list finds the cluster at the first start. A later edit changes no member.',
};

function settingsOf(member: PlannedMember, { members, state, listen }: Shared): string {
  // A machine may resolve its own name to loopback, or to an address that it does not have.
  const host = listen ?? (isIP(member.host) || isLoopback(member.host) ? member.host : '0.0.0.0');
  const at = (name: PortName): string => formatAddress({ host, port: member.ports[name] });
  const section = (comment: string, values: Partial<Record<OptionName | 'base-dir', string>>) =>
    `# ${comment}\n${stringify(values, { lineWidth: 0 })}`;
  return [
    section("Relative paths start at this file's folder.", {
      'base-dir': '.',
      name: member.name,
      'data-dir': 'data',
    }),
    section(INITIAL_CLUSTER[state], {
      'initial-cluster': members.map((one) => `${one.name}=${addressOf(one, 'peer')}`).join(','),
      'initial-cluster-state': state,
    }),
    section('If the data is lost, wait for a restore or for `lockstep bootstrap`.', {
      'manual-bootstrap': 'true',
    }),
    ...(state === 'new'
      ? [section('Only tenants and the administrator are served.', { 'initial-auth': 'true' })]
      : []),
    section('Every open port uses TLS. none closes a client port.', {
      'tls-only': 'true',
      'listen-peer': at('peer'),
      'listen-etcd': at('etcd'),
      'listen-zookeeper': 'none',
      'listen-zookeeper-tls': at('zookeeper-tls'),
      'listen-redis': 'none',
      'listen-redis-tls': at('redis-tls'),
      'listen-consul': at('consul'),
      'listen-admin': `https://${at('admin')}`,
      'advertise-peer': addressOf(member, 'peer'),
      'advertise-etcd': addressOf(member, 'etcd'),
      'advertise-consul': addressOf(member, 'consul'),
      'advertise-admin': addressOf(member, 'admin'),
    }),
    section('Members need a certificate from the member CA.', {
      'peer-cert-file': MEMBER_CERTIFICATE,
      'peer-key-file': 'member-key.pem',
      'peer-trusted-ca-file': 'member-ca.pem',
    }),
    section('Clients need a certificate from the client CA.', {
      'cert-file': MEMBER_CERTIFICATE,
      'key-file': 'member-key.pem',
      'trusted-ca-file': 'client-ca.pem',
      'client-cert-auth': 'true',
    }),
    section('Only this certificate and this token may administer the cluster.', {
      'admin-names': ADMIN,
      'admin-token-file': 'admin-token',
    }),
    section("Of the other certificates, only this one gets tenants' metrics.", {
      'metrics-names': COLLECTOR,
    }),
  ].join('\n');
}

/** The member as its settings file describes it now. A closed port has the number 0. */
export function readMember(folder: string): PlannedMember {
  const path = join(folder, SETTINGS_FILE);
  const { values } = readConfigFile(path);
  const first = (key: string) => parseAddress(parseList(values[key] ?? '')[0] ?? '');
  const peer = first('advertise-peer');
  if (values.name === undefined || peer === undefined) {
    throw new Error(`${path} needs the keys name and advertise-peer`);
  }
  const ports = PORT_NAMES.map((name) => [
    name,
    first(`listen-${name}`) === undefined
      ? 0
      : (first(`advertise-${name}`) ?? first(`listen-${name}`))!.port,
  ]);
  const host = hostOf(`${path}: advertise-peer`, peer.host);
  return { name: values.name, host, ports: Object.fromEntries(ports) };
}

export const hasBackup = (folder: string): boolean =>
  Boolean(readConfigFile(join(folder, SETTINGS_FILE)).values['backup-to']);

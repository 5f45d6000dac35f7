// Asks the access rules about each kind of client, for `lockstep config`.
import { DEFAULT_WORDS, FOUR_LETTER_WORDS } from '@lockstep/adapter-zookeeper';
import {
  type Caller,
  type ClusterAccess,
  isAdminDataOpen,
  isAdministrator,
  type PortAccess,
  portRefusal,
} from '@lockstep/listener';
import {
  type AccessSettings,
  clusterAccessOf,
  portAccessOf,
} from '../../adapters/access-policy.ts';
import { isRemote, portOf } from '../../adapters/port.ts';
import { ADAPTERS, portsOf } from '../../adapters/registry.ts';
import { unnamedPorts } from '../../settings/default-ports.ts';
import { addressesOf } from '../../settings/option-value.ts';
import type { ServeSettings } from '../../settings/sources.ts';
import { zookeeperWordsOf } from '../../settings/zookeeper-words.ts';

const REMOTE: Caller = {
  isNamedAdministrator: false,
  isLocal: false,
  hasCertificate: false,
};
const LOCAL: Caller = { ...REMOTE, isLocal: true };
const CERTIFIED: Caller = { ...REMOTE, hasCertificate: true };

const OTHER_MACHINES = 'Clients on other machines';
const LOCAL_PROGRAMS = "Local programs other than `lockstep` as root or as the member's user";
const IF_LOGIN = "Once a protocol has a login, such as etcd's authentication";
const IF_PROTECTED = 'Once a protocol has a login or a znode has an ACL';

/**
 * One sentence for each refusal. Users and ACLs are in the cluster's data, which this command does
 * not open, so the refusals that they would cause are listed with that condition.
 */
export function refusedClients(read: ServeSettings, hasToken: boolean): string[] {
  const { settings, zoo } = read;
  const namesAdministrators =
    hasToken || settings['admin-ca-file'] !== '' || settings['admin-names'] !== '';
  const given = {
    ...{ adapters: ADAPTERS, settings, zoo },
    ...{ namesAdministrators, unnamedPorts: unnamedPorts(read) },
  };
  const now = clusterAccessOf(given);
  const later = { ...now, logins: [...now.logins, 'another protocol'] };
  const under = (condition: string, list: (cluster: ClusterAccess) => string[]): string[] => {
    const certain = list(now);
    const possible = list(later).filter((line) => !certain.includes(line));
    const lower = (line: string): string => line[0]!.toLowerCase() + line.slice(1);
    return [...certain, ...possible.map((line) => `${condition}: ${lower(line)}`)];
  };
  const ports = portAccessOf(given);
  const peer = ports.filter(({ protocol }) => protocol === 'peer');
  const clients = ports.filter((port) => !peer.includes(port));
  return [
    ...under(IF_LOGIN, (cluster) => onDataPorts(given, clients, cluster)),
    ...under(IF_PROTECTED, (cluster) => onDataPorts(given, peer, cluster)),
    ...under(IF_PROTECTED, (cluster) => fromAdministration(given, cluster)),
    ...fourLetterWords(given),
  ];
}

function onDataPorts(
  given: AccessSettings,
  asked: readonly PortAccess[],
  cluster: ClusterAccess,
): string[] {
  const ports = [...portsOf(given.settings), portOf(given.settings, 'peer')];
  return asked.flatMap((access) => {
    const { listen, requiresCertificate } = ports.find(({ name }) => name === access.name)!;
    if (requiresCertificate) return [];
    const local = portRefusal(cluster, access, LOCAL);
    const remote = addressesOf(listen).some(isRemote) && portRefusal(cluster, access, REMOTE);
    if (!local && !remote) return [];
    return [`${local ? 'All clients' : OTHER_MACHINES}, at ${listen}: ${local ?? remote}.`];
  });
}

function fromAdministration({ settings }: AccessSettings, cluster: ClusterAccess): string[] {
  const lines: string[] = [];
  const what = "from the admin port's data, snapshots and member changes";
  if (!cluster.namesAdministrators && !isAdministrator(cluster, LOCAL)) {
    lines.push(`${LOCAL_PROGRAMS}, ${what}. Give them an --admin-token-file.`);
  }
  const hasCertificates = cluster.requiresCertificates && !cluster.namesAdministrators;
  if (hasCertificates && !isAdministrator(cluster, CERTIFIED)) {
    lines.push(`Clients with only a certificate, ${what}. List them in --admin-names.`);
  }
  const { listen, requiresCertificate } = portOf(settings, 'admin');
  const isReachable = addressesOf(listen).some(isRemote) && !requiresCertificate;
  if (isReachable && !isAdminDataOpen(cluster, settings['open-admin'] === 'true')) {
    const remedy = cluster.namesAdministrators
      ? "Give them an administrator's token or certificate"
      : `Set ${isAdminDataOpen(cluster, true) ? '--open-admin' : '--admin-token-file'}`;
    lines.push(
      `${OTHER_MACHINES}, from all but health checks and metrics at ${listen}. ${remedy}.`,
    );
  }
  return lines;
}

function fourLetterWords(given: AccessSettings): string[] {
  const isServed = portAccessOf(given).some(({ protocol }) => protocol === 'zookeeper');
  if (!isServed || given.zoo?.server.words !== undefined) return [];
  const answered = zookeeperWordsOf(given.settings, given.zoo) ?? DEFAULT_WORDS;
  const words = FOUR_LETTER_WORDS.filter((word) => !answered.has(word)).join(', ');
  return words ? [`ZooKeeper tools that send ${words}. List those in --zookeeper-words.`] : [];
}

import { ETCD_NAMES, etcdVariableOf } from './etcd-flags.ts';
import { OPTIONS, variableOf } from './options.ts';
import { nearest, suggestion } from './suggestion.ts';

const PREFIX = 'LOCKSTEP_';
/** Variables that are read, or that `lockstep lock` or `schedule` gives to its command. */
const KNOWN = [
  ...OPTIONS.map(({ name }) => variableOf(name)),
  ...[
    'CONFIG',
    'ZOO_CFG',
    'ADMIN',
    'REDIS',
    'ENDPOINTS',
    'RUN',
    'STALL_TIMEOUT',
    'ADMIN_TOKEN',
    'ADMIN_TOKEN_FILE',
    'SECRET',
    'SECRET_FILE',
    'SOURCE_PASSWORD',
    'ETCD_PASSWORD',
    'CACERT',
    'CERT',
    'KEY',
    'TOKEN',
    'LOCK',
    'OWNER',
    'DUE',
    'ATTEMPT',
    'WORKER',
  ].map((name) => PREFIX + name),
];
/** Kubernetes sets these in every pod of a namespace that has a service named lockstep. */
const OF_A_SERVICE = /^LOCKSTEP_(\w+_)?(SERVICE|PORT)(_|$)/;

/** `lockstep lock` marks its command's processes with such a variable. */
const OF_A_JOB = /^LOCKSTEP_JOB_[\dA-F]+$/;

/** One line for each variable that looks like an option and sets none. */
export function describeUnknownVariables(
  environment: Readonly<Record<string, string | undefined>>,
): string[] {
  return Object.keys(environment)
    .filter((name) => name.startsWith(PREFIX) && !KNOWN.includes(name) && !OF_A_SERVICE.test(name))
    .filter((name) => !OF_A_JOB.test(name))
    .sort()
    .map(
      (name) =>
        `${name} is not a known variable and has no effect; did you mean ${nearest(name, KNOWN)}?`,
    );
}

export const ETCD_VARIABLES: readonly string[] = [
  ...OPTIONS.map(({ name }) => name),
  ...ETCD_NAMES,
  'config-file',
].map(etcdVariableOf);

/** Variables that ask for security, but that only an old etcd or a container's script reads. */
const UNREAD: Readonly<Record<string, string>> = {
  ETCD_CA_FILE: 'to require client certificates, set ETCD_TRUSTED_CA_FILE',
  ETCD_PEER_CA_FILE: 'use ETCD_PEER_TRUSTED_CA_FILE',
  ETCD_ROOT_PASSWORD: 'to require a password, add the user root and enable authentication',
};

/** Scripts and clients use the prefix too, so only near misses of a setting are reported. */
export function describeUnreadEtcdVariables(
  environment: Readonly<Record<string, string | undefined>>,
): string[] {
  const bare = (name: string): string => name.slice('ETCD_'.length);
  return Object.keys(environment)
    .filter((name) => name.startsWith('ETCD_') && environment[name])
    .filter((name) => !ETCD_VARIABLES.includes(name))
    .sort()
    .flatMap((name) => {
      const meant = suggestion(bare(name), ETCD_VARIABLES.map(bare));
      const remedy = UNREAD[name] ?? (meant && `did you mean ETCD_${meant}?`);
      return remedy === undefined ? [] : `${name} has no effect; ${remedy}`;
    });
}

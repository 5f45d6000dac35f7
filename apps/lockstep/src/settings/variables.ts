import { OPTIONS, variableOf } from './options.ts';
import { nearest } from './suggestion.ts';

const PREFIX = 'LOCKSTEP_';
/** Variables that are read, or that `lockstep lock` gives to its command. */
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

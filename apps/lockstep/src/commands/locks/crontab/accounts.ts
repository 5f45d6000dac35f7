// Runs a line as its user, and with the environment that cron would give it.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { userInfo } from 'node:os';
import type { Launch } from '../job/job.ts';
import { type Entry, refuse } from './syntax.ts';

export interface Account {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
  readonly home: string;
}

const PATH = '/usr/bin:/bin:/usr/sbin:/sbin';
/** Unlike the `uid` option of `spawn`, it gives the user's supplementary groups. */
const SETPRIV = ['/usr/bin/setpriv', '/bin/setpriv'];
/**
 * `setpriv` starts as root, so it must not get a line's variables, such as LD_PRELOAD. They take
 * effect after it, and are no arguments, which every local user could see.
 */
const SET_UP_AND_RUN = 'eval "$LOCKSTEP_SETUP" && cd "$HOME" && exec "$SHELL" -c "$1"';
const USER_NAME = /^\w[\w.@-]*\$?$/;
const LOCALE = /^(LANG|LANGUAGE|LC_\w+)$/;

export function ownAccount(): Account {
  try {
    const { username: name, uid, gid, homedir: home } = userInfo();
    return { name, uid, gid, home };
  } catch {
    // A container may run under a number that no user has.
    const [uid, gid] = [process.getuid!(), process.getgid!()];
    return { name: String(uid), uid, gid, home: process.env.HOME ?? '/' };
  }
}

/** Those of the words that are users of this machine. `getent` also asks LDAP and the like. */
export function accountsOf(words: readonly string[], timeout: number): Map<string, Account> {
  const names = [...new Set(words)].filter((word) => USER_NAME.test(word));
  const options = { encoding: 'utf8', timeout, env: { PATH } } as const;
  const ran = names.length > 0 ? spawnSync('getent', ['passwd', ...names], options) : undefined;
  if (ran?.error && (ran.error as NodeJS.ErrnoException).code !== 'ENOENT') {
    throw new Error(`could not look up users: ${ran.error.message}; check LDAP or the like`);
  }
  const accounts = (ran?.stdout ?? '').split('\n').flatMap((row): Account[] => {
    const [name = '', , uid, gid, , home = '/'] = row.split(':');
    return gid ? [{ name, uid: Number(uid), gid: Number(gid), home }] : [];
  });
  return new Map([...accounts, ownAccount()].map((account) => [account.name, account]));
}

/** The words before a command that make it run as this user. Throws if this process cannot. */
function switchTo({ name, uid, gid }: Account): string[] {
  const own = ownAccount();
  if (uid === own.uid) return [];
  if (own.uid !== 0) {
    refuse(`it names ${name}, and this process is ${own.name}; run it as ${name} or as root`);
  }
  const setpriv = SETPRIV.find(existsSync) ?? refuse(`to run it as ${name}, install util-linux`);
  return [setpriv, `--reuid=${uid}`, `--regid=${gid}`, '--init-groups', '--'];
}

function exportsOf(env: NodeJS.ProcessEnv): string {
  const words = Object.entries(env).map(([name, value = '']) => {
    if (!/^[a-z_]\w*$/i.test(name)) refuse(`a shell has no variable '${name}'; rename it`);
    return `${name}='${value.replaceAll("'", `'\\''`)}'`;
  });
  return `unset LOCKSTEP_SETUP; export ${words.join(' ')}`;
}

/** Another user never gets this process's variables, which may hold the cluster's secret. */
export function launchOf(
  { command, input }: Entry,
  account: Account,
  variables: ReadonlyMap<string, string>,
  inherits: boolean,
): Launch {
  const switching = switchTo(account);
  const inherited = Object.entries(process.env).filter(
    ([name]) => LOCALE.test(name) || (inherits && switching.length === 0 && name !== 'SHELL'),
  );
  const defaults = { SHELL: '/bin/sh', HOME: account.home, PATH };
  const user = { LOGNAME: account.name, USER: account.name };
  const env = { ...defaults, ...Object.fromEntries([...inherited, ...variables]), ...user };
  // As under cronie, a command never runs in a directory that it does not expect.
  if (!existsSync(env.HOME)) refuse(`its directory ${env.HOME} is missing; set HOME above it`);
  if (switching.length === 0) {
    return { command: [env.SHELL, '-c', command], env, cwd: env.HOME, input };
  }
  const words = [...switching, '/bin/sh', '-c', SET_UP_AND_RUN, 'sh', command];
  return { command: words, env: { LOCKSTEP_SETUP: exportsOf(env) }, cwd: '/', input };
}

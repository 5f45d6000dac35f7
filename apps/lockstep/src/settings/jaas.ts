// How ZooKeeper's clients log in, from a JAAS file: as its users `user_NAME="password"`, or with
// Kerberos.
import { sep } from 'node:path';
import { LockstepError } from '@lockstep/model';
import { JaasError, type JaasModule, type JaasOption, parseJaas } from './jaas-syntax.ts';
import { readTextFile } from './text-file.ts';

/** The keys of zoo.cfg that decide how the file is read. */
export interface JaasRules {
  /** Defaults to `Server`. */
  readonly section?: string | undefined;
  /** Replaces the password of the user `super`. */
  readonly superPassword?: string | undefined;
  /** The value of `${name}`. */
  readonly property?: (name: string) => string | undefined;
}

/** The member's own identity, from a Krb5LoginModule. */
export interface KerberosLogin {
  readonly keytab: string;
  readonly principal: string;
}

export interface JaasLogins {
  /** Passwords by user. As in ZooKeeper, there are none beside Kerberos. */
  readonly users: ReadonlyMap<string, string>;
  readonly kerberos?: KerberosLogin;
}

const USER = 'user_';
/** `${{…}}` stays as it is, and so does a `${` that is never closed. */
const PROPERTY = /\$\{\{.*?(?:\}\}|$)|\$\{([^}]*)\}/gs;

/** Throws INVALID_OPTION. Neither errors nor warnings show a password. */
export function readJaasLogins(
  origin: string,
  path: string,
  rules: JaasRules,
  warn: (text: string) => void,
): JaasLogins {
  const { section = 'Server', superPassword } = rules;
  const refusal = (why: string) => new LockstepError('INVALID_OPTION', origin, `'${path}'`, why);
  const warnAt = (line: number, text: string) => warn(`${path}:${line}: ${text}, as in ZooKeeper.`);
  try {
    const modules = parseJaas(readTextFile(origin, path), warnAt).get(section) ?? [];
    if (modules.length === 0) {
      throw refusal(
        `it has no section named exactly ${section} with a login module; ` +
          'name another section with sasl.serverconfig in zoo.cfg',
      );
    }
    const users = new Map<string, string>();
    const options = modules.flatMap((module) => module.options);
    const [kerberos, second] = modules.filter(({ name }) => name.endsWith('Krb5LoginModule'));
    if (second !== undefined)
      throw new JaasError(second.line, 'only one Kerberos module is allowed');
    if (kerberos !== undefined) {
      const user = options.find(({ key }) => key.startsWith(USER));
      if (user !== undefined) warnAt(user.line, 'beside Kerberos, no password is accepted');
      return { users, kerberos: kerberosLoginOf(kerberos, rules) };
    }
    for (const option of options) {
      if (option.key.startsWith(USER))
        users.set(option.key.slice(USER.length), expand(option, rules));
      else if (/^user[_.-]/i.test(option.key)) warnAt(option.line, `only ${USER}NAME is a user`);
    }
    if (superPassword !== undefined && users.has('super')) users.set('super', superPassword);
    if (users.size === 0) warn(`${path}: the section ${section} has no ${USER}NAME="password".`);
    return { users };
  } catch (error) {
    throw error instanceof JaasError ? refusal(error.message) : error;
  }
}

/** A member only accepts tickets, so the options for getting tickets do not matter. */
function kerberosLoginOf({ line, options }: JaasModule, rules: JaasRules): KerberosLogin {
  const [useKeyTab = '', keyTab, principal] = ['useKeyTab', 'keyTab', 'principal'].map((name) => {
    const option = options.findLast(({ key }) => key === name);
    return option && expand(option, rules);
  });
  if (!/^true$/i.test(useKeyTab) || !keyTab || !principal || principal === '*') {
    const needs = 'useKeyTab=true, keyTab="FILE" and principal="zookeeper/HOST@REALM"';
    throw new JaasError(line, `Kerberos needs the options ${needs}`);
  }
  return { keytab: keyTab.replace(/^file:/i, ''), principal };
}

function expand({ value, line }: JaasOption, { property }: JaasRules): string {
  const expanded = value.replace(PROPERTY, (whole, name: string | undefined) => {
    const found = name === undefined ? whole : name === '/' ? sep : property?.(name);
    if (found !== undefined) return found;
    throw new JaasError(line, 'the value names a Java property; set it as a key in zoo.cfg');
  });
  if (expanded === '' && value !== '') throw new JaasError(line, 'the Java property is empty');
  return expanded;
}

// ZooKeeper's SASL users, from the options `user_NAME="password"` of a JAAS file.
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

const USER = 'user_';
/** `${{…}}` stays as it is, and so does a `${` that is never closed. */
const PROPERTY = /\$\{\{.*?(?:\}\}|$)|\$\{([^}]*)\}/gs;

/** Passwords by user. Throws INVALID_OPTION. Neither errors nor warnings show a password. */
export function readJaasUsers(
  origin: string,
  path: string,
  rules: JaasRules,
  warn: (text: string) => void,
): ReadonlyMap<string, string> {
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
    for (const option of modules.flatMap(optionsOf)) {
      if (option.key.startsWith(USER))
        users.set(option.key.slice(USER.length), expand(option, rules));
      else if (/^user[_.-]/i.test(option.key)) warnAt(option.line, `only ${USER}NAME is a user`);
    }
    if (superPassword !== undefined && users.has('super')) users.set('super', superPassword);
    if (users.size === 0) warn(`${path}: the section ${section} has no ${USER}NAME="password".`);
    return users;
  } catch (error) {
    throw error instanceof JaasError ? refusal(error.message) : error;
  }
}

function optionsOf({ name, line, options }: JaasModule): readonly JaasOption[] {
  if (!name.endsWith('Krb5LoginModule')) return options;
  throw new JaasError(line, 'Kerberos is not supported; use DigestLoginModule or certificates');
}

function expand({ value, line }: JaasOption, { property }: JaasRules): string {
  const expanded = value.replace(PROPERTY, (whole, name: string | undefined) => {
    const found = name === undefined ? whole : name === '/' ? sep : property?.(name);
    if (found !== undefined) return found;
    throw new JaasError(line, 'the password names a Java property; set it as a key in zoo.cfg');
  });
  if (expanded === '' && value !== '') throw new JaasError(line, 'the Java property is empty');
  return expanded;
}

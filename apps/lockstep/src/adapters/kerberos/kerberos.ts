// Kerberos logins for the ZooKeeper adapter.
import { accessSync, constants, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import type { SaslExchange, SaslStep } from '@lockstep/adapter-zookeeper';
import { LockstepError, printable } from '@lockstep/model';
import type { KerberosLogin } from '../../settings/jaas.ts';
import { mapPrincipal } from '../../settings/kerberos-names.ts';
import { expandHome } from '../../settings/text-file.ts';
import { type KerberosSettings, KRB5_CONF } from '../../settings/zoo-kerberos.ts';
import { checkKerberos, KerberosProcess } from './kerberos-process.ts';
import type { Outcome } from './messages.ts';

/** Active Directory's tickets list the user's groups, and reach 64 KiB at most. */
const TOKEN_BYTES_MAX = 128 * 1024;
/** The library's text can quote a name from the client's ticket. */
const REASON_SHOWN_MAX = 400;
const NO_TICKET =
  'the client sent no Kerberos ticket; with a Krb5LoginModule, no user can log in with a password';

const REMEDIES = {
  library:
    'Kerberos needs the GSSAPI library of MIT Kerberos on Linux; install the package ' +
    'libgssapi-krb5-2 (Debian, Ubuntu) or krb5-libs (Red Hat, Alpine)',
  config: `name a valid krb5.conf that has a default_realm with ${KRB5_CONF} in zoo.cfg`,
  keytab: "name a principal that the keytab holds; `klist -k` lists a keytab's principals",
};

export class Kerberos {
  readonly #settings: KerberosSettings;
  readonly #defaultRealm: string;
  readonly #process: KerberosProcess;
  #logins = 0;

  /** Checks the library, krb5.conf and the keytab. Throws INVALID_OPTION. */
  constructor(login: KerberosLogin, settings: KerberosSettings, jaasFile: string) {
    const refusal = (why: string) =>
      new LockstepError('INVALID_OPTION', '--zookeeper-jaas-file', `'${jaasFile}'`, why);
    const readable = (what: string, path: string): string => {
      try {
        readFileSync(expandHome(path));
        return resolve(expandHome(path));
      } catch (error) {
        const remedy = "correct the path, or let this member's user read the file";
        throw refusal(`${what} ${path} cannot be read (${(error as Error).message}); ${remedy}`);
      }
    };
    const { configFile } = settings;
    const env = {
      ...replayCacheFallback(),
      ...process.env,
      KRB5_KTNAME: `FILE:${readable('the keytab', login.keytab)}`,
      ...(configFile !== undefined && { KRB5_CONFIG: readable(KRB5_CONF, configFile) }),
    };
    const checked = checkKerberos(env, login.principal, settings.defaultRealm);
    if ('failed' in checked) {
      const { failed, why } = checked;
      const cause =
        failed === 'keytab' ? `${login.keytab} has no key for ${login.principal} (${why})` : why;
      throw refusal(`${cause}; ${REMEDIES[failed]}`);
    }
    this.#settings = settings;
    this.#defaultRealm = checked.defaultRealm;
    this.#process = new KerberosProcess(env, checked.principal);
  }

  /** So that the first login need not wait for the process. */
  start(): void {
    this.#process.start();
  }

  /** One connection's login. */
  newExchange(): SaslExchange {
    const login = ++this.#logins;
    let stage: 'new' | 'begun' | 'over' = 'new';
    return (token, done) => {
      const isFirst = stage === 'new';
      const finish = (outcome: Outcome): void => {
        stage = 'reply' in outcome ? 'begun' : 'over';
        done(this.#stepOf(outcome));
      };
      if (stage === 'over') finish({ failure: 'the exchange on this connection is already over' });
      else if (isFirst && token.length === 0) finish({ failure: NO_TICKET });
      else if (token.length > TOKEN_BYTES_MAX) finish({ failure: 'the token is too large' });
      else this.#process.ask({ login, token, isFirst }, finish);
    };
  }

  #stepOf(outcome: Outcome): SaslStep {
    if ('reply' in outcome) return { reply: outcome.reply };
    if ('failure' in outcome) {
      const failure = printable(outcome.failure.slice(0, REASON_SHOWN_MAX));
      return { failure, isTemporary: outcome.isTemporary === true };
    }
    const { principal, asked } = outcome;
    const mapped = mapPrincipal(principal, asked, this.#defaultRealm, this.#settings);
    // The Java client takes a null token as the end of its login.
    return 'user' in mapped ? { reply: null, user: mapped.user } : mapped;
  }
}

/** The library keeps its replay cache in /var/tmp, which is read-only in many containers. */
function replayCacheFallback(): NodeJS.ProcessEnv {
  try {
    accessSync('/var/tmp', constants.W_OK);
    return {};
  } catch {
    return { KRB5RCACHEDIR: tmpdir() };
  }
}

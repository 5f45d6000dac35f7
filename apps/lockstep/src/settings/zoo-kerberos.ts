// The keys of a zoo.cfg about Kerberos. They apply only if the JAAS file has a Krb5LoginModule.
import { LockstepError } from '@lockstep/model';
import { UnsupportedPattern } from './java-pattern.ts';
import type { JavaProperties } from './java-properties.ts';
import { type NameMapping, parseRules } from './kerberos-names.ts';
import type { JvmOption } from './zoo-jvm-options.ts';

export const KRB5_CONF = 'java.security.krb5.conf';
const REALM = 'java.security.krb5.realm';
const RULES = 'security.auth_to_local';
const REMOVE_HOST = 'kerberos.removeHostFromPrincipal';
const REMOVE_REALM = 'kerberos.removeRealmFromPrincipal';
const MAPPING_KEYS = [RULES, REMOVE_HOST, REMOVE_REALM];
export const KERBEROS_KEYS: readonly string[] = [KRB5_CONF, REALM, ...MAPPING_KEYS];

export interface KerberosSettings extends NameMapping {
  /** Replaces the library's own choice of krb5.conf. */
  readonly configFile?: string | undefined;
  /** Replaces `default_realm` of krb5.conf. */
  readonly defaultRealm?: string | undefined;
}

export interface ZooKerberos {
  /** Throws INVALID_OPTION. A member without Kerberos does not call it, and starts in any case. */
  readonly settings: () => KerberosSettings;
  /** Warnings for a member with Kerberos. */
  readonly doubts: readonly string[];
  /** Warnings for a member whose SASL users have passwords. */
  readonly unused: readonly string[];
}

export const WITHOUT_ZOO_CFG: ZooKerberos = {
  settings: () => ({ rules: parseRules('DEFAULT'), removesHost: false, removesRealm: false }),
  doubts: [],
  unused: [],
};

export function readKerberos(file: JavaProperties, jvmOptions: readonly JvmOption[]): ZooKerberos {
  const [removesHost, removesRealm] = [REMOVE_HOST, REMOVE_REALM].map(
    (key) => file.systemFlag(key, /^true$/, 'true') === true,
  ) as [boolean, boolean];
  const configFile = file.text(KRB5_CONF) || undefined;
  const defaultRealm = file.text(REALM) || undefined;
  const rules = file.text(RULES) ?? 'DEFAULT';
  const lost = jvmOptions.find(
    ({ key }) => KERBEROS_KEYS.includes(key) && file.peek(key) === undefined,
  );
  const settings = (): KerberosSettings => {
    if (lost !== undefined) {
      const why =
        'Lockstep does not read JVM options, and this one decides which ACLs a Kerberos ' +
        `client matches; set ${lost.key} in zoo.cfg`;
      throw new LockstepError('INVALID_OPTION', lost.origin, `the JVM option ${lost.key}`, why);
    }
    try {
      return { rules: parseRules(rules), removesHost, removesRealm, configFile, defaultRealm };
    } catch (error) {
      throw error instanceof UnsupportedPattern ? file.refusal(RULES, error.message) : error;
    }
  };
  const unused = MAPPING_KEYS.filter((key) => file.peek(key) !== undefined).map(
    (key) => `${file.originOf(key)} applies only to Kerberos, not to users with a password.`,
  );
  const doubts = MAPPING_KEYS.filter((key) => file.hasPrefix(key)).map(
    (key) =>
      `${file.originOf(key)} applies here, but ZooKeeper ignores it in zoo.cfg because of its ` +
      'prefix. If ZooKeeper had it as a JVM option, remove the prefix. Otherwise remove the line.',
  );
  return { settings, doubts, unused };
}

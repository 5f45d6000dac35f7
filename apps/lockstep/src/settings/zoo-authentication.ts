// The keys of a zoo.cfg that say how clients authenticate.
import { createHash } from 'node:crypto';
import type { AuthenticationOptions } from '@lockstep/adapter-zookeeper';
import { type JaasRules, readJaasLogins } from './jaas.ts';
import type { JavaProperties } from './java-properties.ts';
import { parseList } from './option-value.ts';
import { present } from './zoo-behaviour.ts';
import { findJaasFiles } from './zoo-jvm-options.ts';

export const JAAS_KEY = 'java.security.auth.login.config';
export const NAME_JAAS =
  `Add ${JAAS_KEY}=FILE to zoo.cfg, or pass --zookeeper-jaas-file FILE. ` +
  'To run without SASL, add that key with an empty value.';
const DIGEST = 'DigestAuthenticationProvider';
const SCHEMES = ['digest', 'ip', 'sasl', 'x509'];
const PROVIDER = /^org\.apache\.zookeeper\.server\.auth\.(SASL|X509)AuthenticationProvider$/;

export interface ZooAuthentication {
  readonly options: AuthenticationOptions;
  /** Empty if the key has an empty value, which turns SASL off on purpose. */
  readonly jaasFile: string | undefined;
  readonly jaasRules: JaasRules;
  readonly notes: readonly string[];
  readonly mistakes: readonly string[];
}

/** `hasJaasFlag`: a setting that takes precedence over zoo.cfg names the JAAS file. */
export function readAuthentication(file: JavaProperties, hasJaasFlag: boolean): ZooAuthentication {
  const mistakes: string[] = [];
  const required = requiredSchemes(file, mistakes);
  const providers = file.keys().filter((key) => key.startsWith('authProvider.'));
  const schemeOf = (key: string) => PROVIDER.exec(file.peek(key)!)?.[1]?.toLowerCase();
  // As a JVM option, the file may be a URL, and a second `=` excludes the JVM's default files.
  const named = file.text(JAAS_KEY)?.replace(/^=?(file:(\/\/)?)?/, '');
  const jaasRules = {
    section: file.text('sasl.serverconfig'),
    superPassword: file.secret('SASLAuthenticationProvider.superPassword'),
    property: (name: string) => file.secret(name.replace(/^zookeeper\./, '')),
  };
  const digestEnabled = file.text(`${DIGEST}.enabled`);
  const options = present({
    superDigest: file.text(`${DIGEST}.superDigest`),
    digestAlgorithm: digestAlgorithm(file),
    refusesDigest: digestEnabled === undefined ? undefined : !/^true$/i.test(digestEnabled),
    otherSchemes: providers.flatMap((key) => schemeOf(key) ?? []),
    // Read here so that a restore also refuses a bad file. A member logs the warnings later.
    saslUsers:
      named && !hasJaasFlag
        ? readJaasLogins(file.originOf(JAAS_KEY), named, jaasRules, () => {}).users
        : undefined,
    saslSuperUser: file.text('superUser'),
    saslSuperUsers: file.keys().flatMap((key) => (/^superUser\./.test(key) ? file.text(key)! : [])),
    saslSharedUser: file.text('letAnySaslUserDoX'),
    x509SuperUser: file.text('X509AuthenticationProvider.superUser'),
    requiredSchemes: required?.schemes,
    allowsFailedSasl: file.systemFlag('allowSaslFailedClients', /^true$/i, 'true'),
    everybodyIsSuper: file.systemFlag('skipACL', /^yes$/, 'yes'),
  });
  const saslKey = required?.schemes.includes('sasl')
    ? required.key
    : providers.find((key) => schemeOf(key) === 'sasl');
  const notes: string[] = [];
  if (named === undefined && !hasJaasFlag) {
    if (saslKey !== undefined) {
      mistakes.push(`${file.originOf(saslKey)} uses SASL, but no JAAS file is named. ${NAME_JAAS}`);
    }
    for (const path of findJaasFiles(file.path)) {
      notes.push(`${path} is not read, so there are no SASL users. ${NAME_JAAS}`);
    }
  }
  return { options, jaasFile: named, jaasRules, notes, mistakes };
}

/** As in ZooKeeper, `sessionRequireClientSASLAuth` overrides the `enforce.auth` keys. */
function requiredSchemes(
  file: JavaProperties,
  mistakes: string[],
): { key: string; schemes: string[] } | undefined {
  const [requiresSasl, enforced] = ['sessionRequireClientSASLAuth', 'enforce.auth.enabled'].map(
    (key) => {
      if (!/^(true|false)$/i.test(file.text(key) ?? 'false')) {
        mistakes.push(
          `${file.originOf(key)} must be true or false; ZooKeeper reads this as false.`,
        );
      }
      return file.flag(key);
    },
  );
  const key = 'enforce.auth.schemes';
  const schemes = parseList(file.text(key) ?? '');
  if (requiresSasl) return { key: 'sessionRequireClientSASLAuth', schemes: ['sasl'] };
  if (!enforced) return undefined;
  if (schemes.length === 0 || schemes.some((scheme) => !SCHEMES.includes(scheme))) {
    mistakes.push(`${file.originOf(key)} must list one or more of ${SCHEMES.join(', ')}.`);
  }
  return { key, schemes };
}

function digestAlgorithm(file: JavaProperties): string | undefined {
  const key = `${DIGEST}.digestAlg`;
  const name = file.text(key)?.toLowerCase().replace(/^sha$/, 'sha1');
  try {
    if (name !== undefined) createHash(name);
    return name;
  } catch {
    throw file.refusal(key, 'accepts an algorithm such as SHA1, SHA-256 or SHA3-256');
  }
}

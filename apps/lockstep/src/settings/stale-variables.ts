// etcd ignores its variables beside a configuration file, so a unit may have stale ones that nobody
// has noticed. Here variables take precedence, except over a protection that the file asks for.
import { etcdVariableOf } from './etcd-flags.ts';
import { parseList, parseSwitch } from './option-value.ts';

type Values = Readonly<Record<string, string | undefined>>;

/** Whether the variable's text may admit more than the file's, which is empty if it has none. */
type Weakens = (variable: string, asked: string, file: Values) => boolean;

const added = (variable: string, asked: string): string[] =>
  parseList(variable).filter((one) => !parseList(asked).includes(one));

const addsPlainUrl = (variable: string, asked: string): boolean =>
  added(variable, asked).some((url) => /^(http|unix):/i.test(url));

const dropsTls: Weakens = (variable, asked) =>
  /https:/i.test(asked) && addsPlainUrl(variable, asked);

const dropsClientTls: Weakens = (variable, asked, file) =>
  asked === '' && file['trusted-ca-file']
    ? addsPlainUrl(variable, asked)
    : dropsTls(variable, asked, file);

const turnsOff: Weakens = (variable, asked) =>
  parseSwitch(asked) === true && parseSwitch(variable) === false;

const replaces: Weakens = (variable, asked) => asked !== '' && variable !== asked;

const widens: Weakens = (variable, asked) =>
  asked !== '' && !parseList(asked).includes('*') && added(variable, asked).length > 0;

const PROTECTIONS: Readonly<Record<string, Weakens>> = {
  'listen-client-urls': dropsClientTls,
  'advertise-client-urls': dropsTls,
  'listen-client-http-urls': dropsTls,
  'listen-metrics-urls': dropsTls,
  'client-cert-auth': turnsOff,
  'peer-client-cert-auth': turnsOff,
  'trusted-ca-file': replaces,
  'peer-trusted-ca-file': replaces,
  'client-crl-file': replaces,
  'peer-crl-file': replaces,
  'client-cert-allowed-hostname': widens,
  'peer-cert-allowed-cn': widens,
  'peer-cert-allowed-hostname': widens,
  'cipher-suites': widens,
  cors: widens,
  'host-whitelist': widens,
  'tls-min-version': (variable, asked) => variable.toUpperCase() < asked.toUpperCase(),
};

/** A certificate must fit the CA. So where the file's CA stays, so do its certificate and key. */
const FITTED_TO: Readonly<Record<string, readonly string[]>> = {
  'trusted-ca-file': ['cert-file', 'key-file'],
  'peer-trusted-ca-file': ['peer-cert-file', 'peer-key-file'],
};

/** The environment without the `ETCD_*` variables that would weaken etcd's file. */
export function withoutStaleVariables(
  environment: Values,
  file: Values,
  say: (text: string) => void,
): Values {
  const kept = { ...environment };
  for (const [key, weakens] of Object.entries(PROTECTIONS)) {
    const name = etcdVariableOf(key);
    const text = environment[name];
    if (!text || !weakens(text, file[key] ?? '', file)) continue;
    delete kept[name];
    say(
      `${name} has no effect, as on etcd: it could admit clients that the configuration file ` +
        `keeps out. Remove the variable, or change ${key} in the file.`,
    );
    for (const fitted of FITTED_TO[key] ?? []) {
      const other = etcdVariableOf(fitted);
      if (!file[fitted] || !kept[other]) continue;
      delete kept[other];
      say(`${other} has no effect either. Change ${fitted} in the file together with ${key}.`);
    }
  }
  return kept;
}

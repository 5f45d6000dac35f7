// The Kerberos process. Its arguments are `check` or `serve`, the member's principal, and for
// `check` a default realm, which may be empty. Its environment names the keytab and krb5.conf.
import { Exchanges } from './exchanges.ts';
import type { Gssapi } from './gssapi.ts';
import type { Answer, CheckResult, Question } from './messages.ts';

const load = async (): Promise<Gssapi> => new (await import('./gssapi.ts')).Gssapi();

async function check(name: string, givenRealm: string): Promise<CheckResult> {
  let failed: 'library' | 'config' | 'keytab' = 'library';
  try {
    const gssapi = await load();
    failed = 'config';
    const configuredRealm = gssapi.defaultRealm();
    const defaultRealm = givenRealm || configuredRealm;
    if (defaultRealm === '') throw new Error('no default realm is set');
    failed = 'keytab';
    const principal = name.includes('@') ? name : `${name}@${defaultRealm}`;
    gssapi.checkKey(principal);
    return { principal, defaultRealm };
  } catch (error) {
    return { failed, why: (error as Error).message };
  }
}

async function serve(principal: string): Promise<void> {
  // A terminal or systemd signals the member too, which still serves clients while it stops.
  // This process ends when the member's end of the channel closes.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => {});
  const exchanges = new Exchanges(await load(), principal);
  process.on('message', (question: Question) => {
    process.send!({ ...exchanges.take(question), login: question.login } satisfies Answer);
  });
}

const [task, principal = '', realm = ''] = process.argv.slice(2);
if (task === 'check') console.log(JSON.stringify(await check(principal, realm)));
else await serve(principal);

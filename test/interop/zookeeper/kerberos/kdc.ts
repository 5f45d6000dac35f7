import { execFileSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { accepts, Server } from '../../../support/launcher.ts';
import { freePort } from '../../../support/ports.ts';
import { testsWith } from '../../../support/tools.ts';

export const REALM = 'SHOP.TEST';
/** Its principals can get tickets for the services of REALM. */
export const OTHER_REALM = 'PARTNER.TEST';
export const SERVICE = `zookeeper/localhost@${REALM}`;
export const hasKdc = testsWith('krb5kdc');

const krb5Conf = (port: number): string => `[libdefaults]
default_realm = ${REALM}
dns_lookup_kdc = false
dns_lookup_realm = false
dns_canonicalize_hostname = false
qualify_shortname = ""
udp_preference_limit = 1
[realms]
${[REALM, OTHER_REALM].map((realm) => `${realm} = {\nkdc = 127.0.0.1:${port}\n}`).join('\n')}`;

const kdcConf = (port: number, directory: string): string => `[kdcdefaults]
kdc_listen = 127.0.0.1:${port}
kdc_tcp_listen = 127.0.0.1:${port}
[logging]
default = STDERR
[realms]
${[REALM, OTHER_REALM]
  .map((realm) => [realm, join(directory, realm)])
  .map(([realm, at]) => `${realm} = {\ndatabase_name = ${at}\nkey_stash_file = ${at}.key\n}`)
  .join('\n')}`;

const environmentIn = (directory: string) => ({
  KRB5_CONFIG: join(directory, 'krb5.conf'),
  KRB5_KDC_PROFILE: join(directory, 'kdc.conf'),
  KRB5RCACHEDIR: directory,
});

/** MIT's KDC on loopback, with two realms and the principal SERVICE. */
export class Kdc extends Server {
  readonly env = environmentIn(this.directory);

  static async start(): Promise<Kdc> {
    const port = await freePort();
    const kdc = new Kdc((directory) => {
      const variables = Object.entries(environmentIn(directory)).map((pair) => pair.join('='));
      return {
        command: ['env', ...variables, 'krb5kdc', '-n', '-r', REALM, '-r', OTHER_REALM],
        files: { 'krb5.conf': krb5Conf(port), 'kdc.conf': kdcConf(port, directory) },
      };
    });
    for (const realm of [REALM, OTHER_REALM]) {
      kdc.#run('kdb5_util', '-r', realm, 'create', '-s', '-P', 'master');
      kdc.admin(realm, 'addprinc', '-pw', 'shared', `krbtgt/${REALM}@${OTHER_REALM}`);
    }
    kdc.add(SERVICE);
    return kdc.serve(() => accepts(port));
  }

  admin(realm: string, ...words: string[]): void {
    this.#run('kadmin.local', '-r', realm, ...words);
  }

  add(principal: string, ...flags: string[]): void {
    this.admin(principal.split('@').at(-1)!, 'addprinc', '-randkey', ...flags, principal);
    this.renewKey(principal);
  }

  /** Gives the principal a new key, and replaces its keytab with one that has only this key. */
  renewKey(principal: string): void {
    rmSync(this.keytab(principal), { force: true });
    this.admin(principal.split('@').at(-1)!, 'ktadd', '-k', this.keytab(principal), principal);
  }

  keytab(principal: string): string {
    return join(this.directory, `${principal.replace(/\W/g, '-')}.keytab`);
  }

  write(name: string, ...lines: string[]): string {
    writeFileSync(join(this.directory, name), `${lines.join('\n')}\n`);
    return join(this.directory, name);
  }

  /** The Java properties with which a server or a client has this principal. */
  properties(section: 'Server' | 'Client', principal = SERVICE, keytab = principal): string[] {
    const jaas = this.write(
      `${section}-${principal.replace(/\W/g, '-')}.jaas`,
      `${section} {`,
      'com.sun.security.auth.module.Krb5LoginModule required storeKey=true useTicketCache=false',
      `useKeyTab=true keyTab="${this.keytab(keytab)}" principal="${principal}";`,
      '};',
    );
    return [
      `java.security.auth.login.config=${jaas}`,
      `java.security.krb5.conf=${this.env.KRB5_CONFIG}`,
    ];
  }

  #run(program: string, ...args: string[]): void {
    execFileSync(program, args, { env: { ...process.env, ...this.env }, stdio: 'pipe' });
  }
}

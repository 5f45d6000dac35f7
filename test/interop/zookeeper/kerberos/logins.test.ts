// @module-tag release

import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { BIN, Cluster, MAIN, type Member } from '../../../support/cluster.ts';
import { memberEnvironment } from '../../../support/processes.ts';
import { pass } from '../../../support/until.ts';
import { Caller } from '../identity-caller.ts';
import { Initiator, type Manner } from './initiator.ts';
import { hasKdc, Kdc, OTHER_REALM, REALM, SERVICE } from './kdc.ts';

const [ADA, HBASE, GUEST] = [`ada@${REALM}`, `hbase/rs1@${REALM}`, `hbase/rs1@${OTHER_REALM}`];
const AUTH_FAILED = 'error -115';
const SHORT_NAMES = ['Host', 'Realm'].map((part) => `kerberos.remove${part}FromPrincipal=true`);

describe.runIf(hasKdc)('Kerberos', () => {
  let kdc: Kdc;
  let cluster: Cluster;
  let member: Member;
  let ada: Initiator;

  beforeAll(async () => {
    kdc = await Kdc.start();
    for (const principal of [ADA, HBASE, GUEST, `http/localhost@${REALM}`]) kdc.add(principal);
    // The member has a krb5.conf of its own, which it finds only through zoo.cfg.
    const [jaas] = kdc.properties('Server', 'zookeeper/localhost', SERVICE);
    const own = `java.security.krb5.conf=${configure(300)}`;
    const zooCfg = kdc.write('zoo.cfg', jaas!, own, ...SHORT_NAMES);
    const env = () => ({ KRB5RCACHEDIR: kdc.directory });
    cluster = await Cluster.start(1, ['--zoo-cfg', zooCfg], { main: BIN, env });
    member = cluster.members[0]!;
    ada = new Initiator(kdc, ADA);
  });
  afterAll(async () => {
    await cluster?.stop();
    await kdc?.stop();
  });

  const configure = (skew: number): string =>
    kdc.write('member.conf', '[libdefaults]', `default_realm = ${REALM}`, `clockskew = ${skew}`);

  async function connect(): Promise<Caller> {
    const caller = await Caller.open(`127.0.0.1:${member.ports.zookeeper}`);
    onTestFinished(() => caller.close());
    return caller;
  }
  const logIn = async (who: Initiator, manner?: Manner) => (await connect()).kerberos(who, manner);
  const expectLogged = (text: RegExp) =>
    expect.poll(() => member.output, { timeout: 30_000 }).toMatch(text);

  function kerberosPid(): number {
    const tasks = `/proc/${member.pid}/task`;
    const children = readdirSync(tasks).map((id) =>
      readFileSync(join(tasks, id, 'children'), 'utf8'),
    );
    const isIt = (pid: string) => readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('kerberos');
    return Number(children.join(' ').match(/\d+/g)!.find(isIt));
  }

  it.each([
    [HBASE, false, 'hbase', 'ok'],
    [HBASE, true, 'hbase', 'ok'],
    [ADA, false, 'ada', 'error -102'],
    [GUEST, false, GUEST, 'error -102'],
  ])('%s (mutual: %s) is %s', async (principal, isMutual, id, read) => {
    const caller = await connect();
    expect(await caller.kerberos(new Initiator(kdc, principal), { isMutual })).toBe('ok');
    expect(await caller.whoAmI()).toBe(`ip:127.0.0.1 | sasl:${id}`);
    expect(await caller.mayRead('sasl:hbase')).toEqual({ 'sasl:hbase': read });
  });

  it('refuses a replayed ticket', async () => {
    const tokens: Buffer[] = [];
    expect(await logIn(ada, { alter: (token, i) => (tokens[i] = token) })).toBe('ok');
    expect(await logIn(ada, { alter: (_, i) => tokens[i]! })).toBe(AUTH_FAILED);
    await expectLogged(/SASL login from 127\.0\.0\.1 failed: Request is a replay/);
  });

  it.each<[string, Manner, RegExp]>([
    ['a ticket for another service', { service: `http/localhost@${REALM}` }, /http\/localhost/],
    ['a security layer', { layer: 4 }, /qop other than auth/],
    ['a password', { alter: () => Buffer.alloc(0) }, /sent no Kerberos ticket/],
    ['a huge token', { alter: () => Buffer.alloc(200_000) }, /token is too large/],
  ])('refuses %s, and logs why', async (_, manner, reason) => {
    expect(await logIn(ada, manner)).toBe(AUTH_FAILED);
    await expectLogged(reason);
  });

  it("refuses another realm's client that asks for the id of a local user", async () => {
    expect(await logIn(new Initiator(kdc, GUEST), { authzid: 'hbase' })).toBe(AUTH_FAILED);
  });

  it('refuses an old key version, and uses a replaced keytab without a restart', async () => {
    expect(await logIn(ada)).toBe('ok');
    kdc.renewKey(SERVICE);
    expect(await logIn(ada)).toBe(AUTH_FAILED);
    await expectLogged(/kvno 2/);
    ada = new Initiator(kdc, ADA);
    expect(await logIn(ada)).toBe('ok');
  });

  it.each([1, 300])("accepts the KDC's key version 7 as the keytab's %d", async (version) => {
    // As in Active Directory, a keytab can hold several services, and two of them share a key.
    const [twin, other] = [`host/localhost@${REALM}`, `http/localhost@${REALM}`];
    const keytab = kdc.keytab(SERVICE);
    kdc.admin(REALM, 'cpw', '-pw', 'word', SERVICE);
    kdc.admin(REALM, 'modprinc', '-kvno', '7', SERVICE);
    const key = `-k ${version} -e aes256-cts-hmac-sha1-96 -s ${REALM}zookeeperlocalhost\nword`;
    const entries = [twin, SERVICE].map((name) => `addent -password -p ${name} ${key}`);
    const input = [`rkt ${kdc.keytab(other)}`, ...entries, `wkt ${keytab}`, ''].join('\n');
    rmSync(keytab);
    spawnSync('ktutil', { input, env: { ...process.env, ...kdc.env } });
    ada = new Initiator(kdc, ADA);
    expect(await logIn(ada)).toBe('ok');
    expect(await logIn(ada, { service: other })).toBe(AUTH_FAILED);
  });

  it('logs clock skew', async () => {
    configure(1);
    onTestFinished(() => void configure(300));
    const late = (token: Buffer) => pass(2100).then(() => token);
    expect(await logIn(ada, { alter: late })).toBe(AUTH_FAILED);
    await expectLogged(/Clock skew too great/);
    configure(300);
    // The library looks at krb5.conf at most once a second.
    await pass(1100);
  });

  it('serves others while a login hangs, and outlives its Kerberos process', async () => {
    const other = await connect();
    expect(await other.kerberos(ada)).toBe('ok');
    const pid = kerberosPid();
    process.kill(pid, 'SIGSTOP');
    const hanging = (await connect()).kerberos(ada);
    expect(await other.mayRead('sasl:ada')).toEqual({ 'sasl:ada': 'ok' });
    process.kill(pid, 'SIGKILL');
    // After AuthFailed, a client would not try again.
    expect(await hanging).toBe('closed');
    expect(await logIn(ada)).toBe('ok');
    expect(readFileSync(`/proc/${member.pid}/maps`, 'utf8')).not.toMatch(/koffi|libgssapi/);
  });

  it('refuses broken tokens at each step, in the same Kerberos process', async () => {
    const pid = kerberosPid();
    const breaks: ((token: Buffer) => Buffer)[] = [
      ...[0.01, 0.3, 0.99].map(
        (part) => (token: Buffer) => token.subarray(0, Math.ceil(part * token.length) - 1),
      ),
      ...[0, 1, -20, -1].map((at) => (token: Buffer) => {
        const changed = Buffer.from(token);
        changed[(at + token.length) % token.length]! ^= 0x55;
        return changed;
      }),
      () => Buffer.alloc(60_000, 0x60),
    ];
    for (const damage of breaks) {
      for (const step of [0, 1]) {
        const alter = (token: Buffer, i: number) => (i === step ? damage(token) : token);
        expect(await logIn(ada, { alter })).toBe(AUTH_FAILED);
      }
    }
    const early = (token: Buffer, i: number) => (i === 1 ? Buffer.of(1) : token);
    expect(await logIn(ada, { isMutual: true, alter: early })).toBe(AUTH_FAILED);
    expect(await logIn(ada)).toBe('ok');
    expect(kerberosPid()).toBe(pid);
  });

  it('ends its Kerberos process when the member is killed', async () => {
    const pid = kerberosPid();
    await member.stop('SIGKILL');
    const isRunning = () => spawnSync('cat', [`/proc/${pid}/cmdline`]).stdout.length > 0;
    await expect.poll(isRunning, { timeout: 30_000 }).toBe(false);
  });

  describe('stops the start', () => {
    function refusal(command: string, lines: string[], env = {}): string {
      const flags = [
        '--zoo-cfg',
        kdc.write('bad.cfg', ...lines),
        '--data-dir',
        join(kdc.directory, 'data'),
      ];
      const { status, stdout, stderr } = spawnSync(process.execPath, [MAIN, command, ...flags], {
        env: { ...memberEnvironment(), ...env },
        encoding: 'utf8',
        timeout: 100_000,
      });
      expect(status, stdout + stderr).toBe(2);
      return stdout + stderr;
    }

    it.each(['serve', 'config'])('of %s without the library', (command) => {
      mkdirSync(join(kdc.directory, 'lib'), { recursive: true });
      kdc.write('lib/libgssapi_krb5.so.2');
      const env = { LD_LIBRARY_PATH: join(kdc.directory, 'lib') };
      expect(refusal(command, kdc.properties('Server'), env)).toContain('install the package');
    });

    it('without the keytab', () => {
      const lines = kdc.properties('Server', SERVICE, 'gone');
      expect(refusal('config', lines)).toMatch(/gone\.keytab cannot be read \(ENOENT/);
    });

    it('with a principal that the keytab lacks', () => {
      const lines = kdc.properties('Server', SERVICE, ADA);
      expect(refusal('config', lines)).toMatch(/keytab has no key for zookeeper\/localhost.*klist/);
    });

    it.each([
      ['[libdefaults]', 'no default realm'],
      ['[libdefaults', 'Improper format'],
    ])('with the krb5.conf %s', (text, cause) => {
      const named = `java.security.krb5.conf=${kdc.write('bad.conf', text)}`;
      expect(refusal('config', [...kdc.properties('Server'), named])).toContain(cause);
    });
  });
});

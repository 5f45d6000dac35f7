// @module-tag release

// Runs the commands that messages print. The last test fails for one that was not run.
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { hasForm, printedForms } from '../support/printed-commands.ts';
import { isLong } from '../support/rounds.ts';
import { testsWith } from '../support/tools.ts';
import { type Running, Terminal } from './advice/terminal.ts';
import { ADMIN, NOT_RUN, OLD_REDIS, PLAIN, SPARE, TYPED } from './advice/typed.ts';
import { CONSUL, testsWithFile } from './consul/servers.ts';

const terminal = new Terminal();
const { at, attempt, port, run, start } = terminal;
const PAY = 'lockstep-cluster/clients/pay/run';
const FILES = 'lockstep-cluster/admin';
const PROGRAMS = ['etcdctl', 'redis-cli', 'redis-server', 'java', 'curl', 'openssl'];
const canRun = testsWithFile(CONSUL) && PROGRAMS.every((name) => testsWith(name));

/** The first group of each match. There must be one. */
function all(printed: string, pattern: RegExp): string[] {
  expect(printed).toMatch(pattern);
  return [...printed.matchAll(new RegExp(pattern, 'gm'))].map(([, found]) => found);
}

const one = (printed: string, pattern: RegExp): string => all(printed, pattern)[0];
const secretIn = (printed: string): string => one(printed, /(lst_\w+)/);

async function refusals(): Promise<{ reason: string; command: string }[]> {
  const printed = await attempt(`${ADMIN} lockstep doctor -o json`);
  const { findings } = JSON.parse(printed.replace(/^failed: /, ''));
  return findings.filter(({ id }) => id === 'tenant-refused');
}

afterAll(() => terminal.close());

describe.runIf(canRun)('on a cluster from `init`', () => {
  let added: string;

  beforeAll(async () => {
    await terminal.open();
    const printed = await run(`lockstep init n1=127.0.0.1 --base-port ${port(0)}`);
    const [serve, ...steps] = all(printed.replaceAll('NAME', 'pay'), /^ {2}(.*)/m);
    await start(serve);
    added = '';
    for (const step of steps) added += `${await run(step)}\n`;
    await run(one(added, /^ {2}(.* lock pay\/first .*)/m));
  });

  it.for(['run', 'flags', 'token'])('the examples of `tenant add` work, after %s', async (way) => {
    const name = way === 'run' ? 'pay' : way;
    const add = `lockstep tenant add ${name} --admin https://${at(5)} --cacert ${FILES}/ca.pem`;
    const proof =
      way === 'flags'
        ? `--cert ${FILES}/client.pem --key ${FILES}/client-key.pem`
        : `--admin-token-file ${FILES}/admin-token`;
    const printed = way === 'run' ? added : await run(`${add} ${proof}`);
    const files = { CERT_FILE: 'client', KEY_FILE: 'client-key', KEYSTORE_FILE: 'keystore' };
    const setUp = [...printed.matchAll(/First set (\w+)/g)]
      .map(([, variable]) => `${variable}=lockstep-cluster/clients/pay/${files[variable]}.pem`)
      .concat(one(printed, /(export .*)/));
    const examples = all(printed, /^ {2}\w+: +(.*)/m);
    expect(examples).toHaveLength(5);
    for (const example of examples) {
      const isJava = example.includes('zkCli.sh');
      if (isJava && way !== 'run' && !isLong) continue;
      const answer = await run([...setUp, example].join('; '));
      if (isJava) expect(answer).toContain('Created /a');
    }
  });

  it('a health check is no finding', async () => {
    await run(`${PAY} etcdctl endpoint health`);
    expect(await refusals()).toEqual([]);
  });

  it.for([
    `curl -sS --fail-with-body -XPUT -d '{"Name":"pay"}' https://CONSUL/v1/agent/service/register`,
    'redis-cli SET pay 1',
    `redis-cli SET "Ada's *" 1`,
    'redis-cli PUBSUB NUMSUB __lock@0__:jobs:1',
  ])('the command in the refusal allows: %s', async (request) => {
    const line = `${PAY} ${request.replace('CONSUL', at(4))}`;
    await run(
      `${ADMIN} ${one(await attempt(line), /^failed: .*can run: ([^\n]*?)(?:curl: |\n|$)/s)}`,
    );
    await run(line);
  });

  it("doctor's commands allow the refused requests, and end its findings", async () => {
    const requests = ['etcdctl get --prefix pay', "etcdctl put 'star*' 1", 'etcdctl get common/a'];
    for (const request of requests) expect(await attempt(`${PAY} ${request}`)).toMatch(/^failed/);
    await run(`${ADMIN} lockstep tenant set pay --add-read-prefix etcd=common/`);
    const findings = await refusals();
    expect(findings).toHaveLength(2);
    for (const { command } of findings) await run(command);
    for (const request of requests) await run(`${PAY} ${request}`);
    expect(await refusals()).toEqual([]);
  });

  it("nothing advises or accepts a prefix of the server's channels", async () => {
    for (const request of ['PUBLISH __lock@0__:shop:x free', 'SET __lock@0__:x 1', 'GET +s']) {
      expect(await attempt(`${PAY} redis-cli ${request}`)).toMatch(/^failed: NOPERM (?!.*--add)/);
    }
    const add = `${ADMIN} lockstep tenant set pay --add-prefix redis=__lock@0__:`;
    expect(await attempt(add)).toMatch(/^failed: .*the server publishes/);
  });

  it('doctor advises no prefix that is refused or useless', async () => {
    for (const request of ['put common/a 1', "get --prefix ''", 'get flags/a']) {
      await attempt(`${PAY} etcdctl ${request}`);
    }
    const findings = await refusals();
    expect(findings).toMatchObject([{ command: expect.stringMatching(/tenant show pay$/) }]);
    await run(findings[0].command);
  });

  it('a tenant with a certificate changes its keys and locks', async () => {
    await run(`${PAY} redis-cli LOCK ACQUIRE pay/first me PX 600000`);
    for (const line of ['put pay/a 1', 'del pay/a', 'unlock pay/first --force']) {
      expect(await attempt(`${PAY} lockstep ${line}`)).toMatch(/^(stored|deleted|released) /);
    }
  });

  it('`inspect` prints the command that releases a lock', async () => {
    await run(`${PAY} redis-cli LOCK ACQUIRE pay:stuck me PX 600000`);
    const printed = await run(`${ADMIN} lockstep inspect --protocol redis pay:stuck`);
    await run(one(printed, /To release it: (.*)/));
    expect(await run(`${PAY} redis-cli EXISTS pay:stuck`)).toBe('0');
  });

  it('`elect` does not wait for a secret that is wrong from the start', async () => {
    await run(`echo lst_${'0'.repeat(40)} >wrong`);
    const printed = await attempt(`${PAY} lockstep elect --secret-file wrong pay/boss -- true`);
    expect(printed).toMatch(/^failed: .*wrong or was revoked/);
  });

  it('`lock` and `elect` follow a rotation, which `tenant show` makes visible', async () => {
    // `early` gets a second line before the revocation, and `late` is replaced after it.
    await run(`echo ${secretIn(added)} | tee early >late`);
    // `lock` has a Redis connection, and `elect` an etcd connection.
    const holders: Running[] = [];
    for (const verb of ['lock', 'elect']) {
      for (const file of ['early', 'late']) {
        const line = `${PAY} lockstep ${verb} --ttl 60s --secret-file ${file} pay/${verb}${file}`;
        holders.push(await start(`${line} -- sh -c 'echo held; exec sleep 600'`, 'held'));
      }
    }
    const printed = await run(`${ADMIN} lockstep tenant secret add pay`);
    const [show, old, id] = [/in use: (.*)/, /revoke pay (\d+)/, /id (\d+)/].map((pattern) =>
      one(printed, pattern),
    );
    const before = await run(show);
    expect(before).toMatch(new RegExp(`secret ${old} +in use by 4 .*\nsecret ${id} +never used`));
    expect(before).toMatch(new RegExp(`│ redis .*│ ${old} +│$`, 'm'));
    await run(`echo ${secretIn(printed)} >>early; : >late`);
    await run(one(printed, /needs secret \d+: (.*)/));
    const detail = `${ADMIN} curl -sS https://${at(5)}/api/tenant?name=pay`;
    const users = async () => JSON.parse(await run(detail)).secretUse[0].connections;
    await expect.poll(users, { interval: 1000 }).toBe(2);
    await run(`echo ${secretIn(printed)} >late`);
    await expect.poll(users, { interval: 1000 }).toBe(4);
    const clients = await run(`${ADMIN} lockstep clients`);
    expect(clients).toContain(`secret ${id}`);
    await run(`${ADMIN} lockstep clients close 127.0.0.1 --protocol redis`);
    for (const holder of holders) {
      await holder.stop();
      expect(holder.output).not.toMatch(/lost|could not/);
    }
    expect(await run(`${PAY} lockstep locks`)).not.toContain('pay/');
    await expect.poll(users).toBe(0);
    expect(await run(show)).toMatch(new RegExp(`secret ${id} +last used 2`));
    const last = await run(`${ADMIN} lockstep tenant secret revoke pay ${id}`);
    await run(one(last, /run: (.*)/));
  });

  it("the collector gets tenants' metrics, and a removed tenant does not", async () => {
    const printed = await run('lockstep init client prometheus');
    await run(`${ADMIN} lockstep tenant remove pay`);
    const metrics = (script: string) => run(`${script} curl -fsS https://${at(5)}/metrics`);
    expect(await metrics(PAY.replace('pay', 'prometheus'))).toContain('tenant="flags"');
    expect((await metrics(PAY)).match(/.*tenant=.*/g)).toBeNull();
    expect(printed).not.toContain('tenant add');
  });

  it("a tenant cannot take the administrator's or the collector's certificate", async () => {
    for (const line of ['add ops --certificate admin', 'set flags --add-certificate prometheus']) {
      expect(await attempt(`${ADMIN} lockstep tenant ${line}`)).toMatch(/^failed: .*is in --/);
    }
  });
});

describe.runIf(canRun)('beside a plain cluster', () => {
  const CLOSED = ['etcd', 'zookeeper', 'redis', 'admin']
    .map((name) => `--listen-${name} none`)
    .join(' ');
  const admin = (): string => `--admin ${at(PLAIN.admin)}`;
  let member: Running;

  beforeAll(async () => {
    const ports = Object.entries(PLAIN).map(([name, offset]) => `--listen-${name} ${at(offset)}`);
    await run('mkdir archive; touch redis.conf; openssl rand -hex 32 >token');
    member = await start(
      `lockstep serve --name p1 --data-dir p1 --backup-to archive ${ports.join(' ')}`,
    );
    await start(
      `redis-server ./redis.conf --bind 127.0.0.1 --port ${port(OLD_REDIS)} --save ''`,
      'to accept',
    );
  });

  it("doctor's command for a refused tenant works with a token", async () => {
    const printed = await run(`lockstep tenant add brief ${admin()}`);
    await run(`echo ${secretIn(printed)} >secret`);
    const refused = await attempt(`lockstep doctor --secret-file secret ${admin()}`);
    const doctor = one(refused, /\$ (.*)/).replace('FILE', 'token');
    // 4 means warnings, which a busy machine can cause.
    expect(await run(`${doctor} || [ $? = 4 ]`)).toContain('Checked p1');
    const enabled = await run(one(printed, /until you run: (.*)/));
    await run(one(enabled, /undo it, run: (.*)/));
    await run(`lockstep tenant remove brief ${admin()}`);
  });

  it('the commands of other messages work', async () => {
    const where = `export LOCKSTEP_ADMIN=${at(PLAIN.admin)} LOCKSTEP_REDIS=${at(PLAIN.redis)}; `;
    for (const line of TYPED(terminal)) {
      const failure = await run(line.startsWith('lockstep ') ? where + line : line).then(
        () => '',
        String,
      );
      expect.soft(failure).toBe('');
    }
  });

  it('a change is undone as `changes` says', async () => {
    const redis = `redis-cli -p ${port(PLAIN.redis)}`;
    await run(`lockstep track --protocol redis setting: ${admin()}`);
    for (const value of ['good', 'bad']) await run(`${redis} SET setting:a ${value}`);
    const printed = await run(`lockstep changes --protocol redis setting:a ${admin()}`);
    await run(`${one(printed, /last change: (.*)/)} --yes`);
    expect(await run(`${redis} GET setting:a`)).toContain('good');
  });

  it('a new member starts and is promoted as `member add` says', async () => {
    const printed = await run(`lockstep member add p2 --peer ${at(SPARE)} ${admin()}`);
    expect(printed).toContain('start it with its old settings');
    const serve = one(printed.replace(/\\\n +/g, ''), /(lockstep serve .*)/);
    const joined = await start(`${serve.replace('DIR', 'p2')} ${CLOSED}`);
    await expect.poll(() => run(one(printed, /caught up: (.*)/))).toContain('p2');
    await run(`lockstep member remove p2 ${admin()}`);
    await joined.stop();
  });

  it('a member is recovered, and a restored one starts as `snapshot restore` says', async () => {
    await member.stop();
    await run('lockstep recover --data-dir p1 --yes');
    const cluster = `--name r1 --initial-cluster r1=${at(SPARE)}`;
    const printed = await run(`lockstep snapshot restore backup.db --data-dir r1 ${cluster}`);
    const serve = one(printed, /(lockstep serve .*)/);
    await start(
      `${serve}${serve.includes('--listen-peer') ? '' : ` --listen-peer ${at(SPARE)}`} ${CLOSED}`,
    );
  });

  it('the terminal takes no line that could reach another server', () => {
    const lines = ['redis-cli PING', 'redis-cli -p 6379', `curl http://a.invalid:${port(0)}`];
    expect(lines.filter((line) => terminal.isConfined(line))).toEqual([]);
  });

  it('every command that a message can print has been run', () => {
    const left = [...printedForms()].filter(
      ([form]) => !terminal.ran.some((line) => hasForm(line, form)),
    );
    const excused = Object.keys(NOT_RUN);
    const named = left.map(
      ([form, path]) => excused.find((one) => form.startsWith(one)) ?? `${path}: ${form}`,
    );
    expect(named.sort(), 'add a line to TYPED in advice/typed.ts').toEqual(excused.sort());
  });
});

// @module-tag release

// `lockstep init`, three `lockstep serve`, and a fifth command that takes a lock.

import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify, stripVTControlCharacters } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { MAIN, Member, type MemberPorts } from '../support/cluster.ts';
import { freePortRange } from '../support/ports.ts';
import { isLong } from '../support/rounds.ts';
import { shownOutput } from '../support/shown-output.ts';
import { testsWith } from '../support/tools.ts';
import { until } from '../support/until.ts';
import { CONSUL, clientEnvironment, testsWithFile } from './consul/servers.ts';
import { hasKazoo, JAVA_CLIENTS, PYTHON } from './zookeeper/real-zookeeper.ts';

const root = mkdtempSync(join(tmpdir(), 'lockstep-init-'));
const members: Member[] = [];
/** In a path that needs quotes. */
const ADMIN = `"Ada's copy/run"`;
const SHOP = 'lockstep-cluster/clients/shop/run';
let base = 0;

/** What a command printed, or how it failed. */
function shell(command: string): Promise<string> {
  const env = { ...clientEnvironment(), PATH: `${join(root, 'bin')}:${process.env.PATH}` };
  return promisify(execFile)('sh', ['-c', command], { cwd: root, env, timeout: 90_000 }).then(
    ({ stdout }) => stdout.trim(),
    ({ stdout, stderr }) => `failed: ${stdout}${stderr}`,
  );
}

beforeAll(async () => {
  mkdirSync(join(root, 'bin'));
  const script = `#!/bin/sh\nexec '${process.execPath}' '${MAIN}' "$@"\n`;
  writeFileSync(join(root, 'bin/lockstep'), script, { mode: 0o755 });
  base = await freePortRange(18);
  const printed = await shell(
    `lockstep init n1=127.0.0.1 n2=127.0.0.1 n3=127.0.0.1 --base-port ${base}`,
  );
  await shell(
    `lockstep init client shop && lockstep init client guest && mv lockstep-cluster/admin "Ada's copy"`,
  );
  for (const [, folder, name] of printed.matchAll(/lockstep serve --config (\S+\/(n\d))\/lock/g)) {
    const moved = join(root, `machine of ${name}`);
    renameSync(join(root, folder), moved);
    members.push(new Member(name, {} as MemberPorts, ['--config', join(moved, 'lockstep.yaml')]));
  }
  expect(members).toHaveLength(3);
  for (const member of members) member.start();
  for (const member of members) {
    await until(
      () => member.output.includes('is ready'),
      90_000,
      () => member.output,
    );
  }
  expect(await shell(`${ADMIN} lockstep tenant add shop --certificate shop`)).toContain('lst_');
});

afterAll(async () => {
  await Promise.all(members.map((member) => member.stop()));
  rmSync(root, { recursive: true, force: true });
});

it('status prints what the manual shows, but for numbers and for which member leads', async () => {
  const page = new URL('../../docs/operations/cluster.md', import.meta.url);
  const shapeOf = (text: string) =>
    stripVTControlCharacters(text)
      .replace(/\b[\da-f]{8,}\b|\d[\d.]*(-dev| (bytes|B|[KMG]iB))?/g, '0')
      .replace(/([ ─])\1+/g, '$1')
      .trim()
      .split('\n')
      .sort();
  const status = () => shell(`${ADMIN} lockstep status`).then(shapeOf);
  await expect.poll(status, { timeout: 60_000 }).toEqual(shapeOf(shownOutput(page, 'state hash')));
});

it('member list shows the ZooKeeper and Redis ports, which serve only TLS', async () => {
  const list = () => shell(`${ADMIN} lockstep member list`);
  await expect.poll(list).toMatch(/n1 .*:\d+ \(TLS\).*:\d+ \(TLS\)/);
});

describe('a lock over TLS fences its former holder', () => {
  let last = 0;
  /** All protocols take their tokens from one counter. */
  const rising = (printed: string): number => {
    expect(printed).toMatch(/^\d+$/);
    expect(Number(printed)).toBeGreaterThan(last);
    last = Number(printed);
    return last;
  };

  it.runIf(testsWith('redis-cli'))('Redis', async () => {
    const stale = rising(await shell(`${ADMIN} lockstep lock shop/job -- printenv LOCKSTEP_TOKEN`));
    const token = rising(await shell(`${SHOP} redis-cli LOCK ACQUIRE shop/job me PX 60000`));
    expect(await shell(`${SHOP} redis-cli GUARD shop/job ${token} SET shop:k v`)).toBe('OK');
    expect(await shell(`${SHOP} redis-cli GUARD shop/job ${stale} SET shop:k v`)).toMatch(
      /^FENCED/,
    );
  });

  it.runIf(testsWith('etcdctl'))('etcd', async () => {
    const write = `printf 'create("%s") = "%s"\\n\\nput shop/k v\\n\\n\\n' $1 $2 | etcdctl txn | head -1`;
    writeFileSync(join(root, 'write'), `${write}\n`);
    const holder = 'echo $ETCD_LOCK_KEY $ETCD_LOCK_REV $(sh write $ETCD_LOCK_KEY $ETCD_LOCK_REV)';
    const held = await shell(`${SHOP} etcdctl lock shop/job -- sh -c '${holder}'`);
    const [key, token, outcome] = held.split(' ');
    expect(outcome, held).toBe('SUCCESS');
    rising(token);
    expect(await shell(`${SHOP} sh write ${key} ${token}`)).toBe('FAILURE');
    rising(await shell(`${SHOP} lockstep elect shop/boss -- printenv LOCKSTEP_TOKEN`));
  });

  it.runIf(hasKazoo || process.env.CI)('ZooKeeper', async () => {
    const program = `
from os import environ as e
from kazoo.client import KazooClient
zk = KazooClient(e['ZOOKEEPER_SERVERS'], use_ssl=True, ca=e['LOCKSTEP_CACERT'],
                 certfile=e['LOCKSTEP_CERT'], keyfile=e['LOCKSTEP_KEY'])
zk.start()
def write(node):
    t = zk.transaction()
    t.check(node, 0)
    t.set_data('/shop/job', b'v')
    return type(t.commit()[0]).__name__
lock = zk.Lock('/shop/job')
with lock:
    node = '/shop/job/' + lock.node
    print(zk.exists(node).czxid, write(node), end=' ')
print(write(node))
zk.stop()`;
    writeFileSync(join(root, 'lock.py'), program);
    const printed = await shell(`${SHOP} ${PYTHON} lock.py`);
    expect(printed).toMatch(/^\d+ bool NoNodeError$/);
    rising(printed.split(' ')[0]);
  });

  it.runIf(testsWithFile(CONSUL))('Consul', async () => {
    const read = `${CONSUL} kv get -detailed shop/job/.lock`;
    const held = await shell(`${SHOP} ${CONSUL} lock shop/job '${read}'`);
    rising(/^ModifyIndex +(\d+)/m.exec(held)?.[1] ?? held);
    const Session = /^Session +(\S+)/m.exec(held)![1];
    const txn = JSON.stringify([{ KV: { Verb: 'check-session', Key: 'shop/job/.lock', Session } }]);
    const url = `https://127.0.0.1:${base + 4}/v1/txn`;
    expect(await shell(`${SHOP} curl -s -XPUT -d '${txn}' ${url}`)).toContain('failed to check');
  });
});

describe.runIf(testsWith('curl'))('access', () => {
  const CA = '--cacert lockstep-cluster/clients/shop/ca.pem';

  it("the peer port takes a member's certificate, but no client's and not the admin's", async () => {
    const ask = `curl -sS https://127.0.0.1:${base}/members`;
    const member = `--cert 'machine of n2/member.pem' --key 'machine of n2/member-key.pem'`;
    expect(await shell(`${ask} ${CA} ${member}`)).toContain('"name":"n1"');
    for (const run of [SHOP, ADMIN]) {
      expect(await shell(`${run} ${ask}`)).toMatch(/^failed: curl: \((35|52|55|56)\)/);
    }
  });

  it('every open port uses TLS and serves nothing without a certificate', async () => {
    const open = /is ready: (.*), pid/.exec(members[0].output)![1].match(/(?<=:)\d+/g)!;
    expect(open.map(Number).sort()).toEqual([1, 2, 3, 4, 5].map((i) => base + i));
    for (const port of [base, ...open.map(Number)]) {
      const secure = await shell(`curl -sS ${CA} https://127.0.0.1:${port}/status`);
      expect(secure).toMatch(port === base + 5 ? /needs the admin token/ : /certificate required/);
      expect(await shell(`curl -sS http://127.0.0.1:${port}/status`)).toMatch(/^failed/);
    }
  });

  it('only the administrator and the token may administer', async () => {
    const doctor = () => shell(`${ADMIN} lockstep doctor`);
    await expect.poll(doctor, { timeout: 60_000 }).toBe('Checked n1, n2, n3: no problems found.');
    expect(await shell(`${SHOP} lockstep snapshot save x`)).toContain('tenant shop may not use');
    expect(existsSync(join(root, 'x'))).toBe(false);
    const token = `-H "Authorization: Bearer $(cat Ada*/admin-token)"`;
    const locks = await shell(`curl -sS ${CA} ${token} https://127.0.0.1:${base + 5}/locks`);
    expect(locks).toContain('"locks"');
  });
});

it.runIf(testsWith('redis-cli'))('a suggested command reaches the same cluster', async () => {
  const flags = `--admin https://127.0.0.1:${base + 5} --cacert Ada*/ca.pem --admin-token-file Ada*/admin-token`;
  for (const inspect of [
    `${ADMIN} lockstep inspect shop:stuck`,
    `lockstep inspect shop:stuck ${flags}`,
  ]) {
    await shell(`${SHOP} redis-cli LOCK ACQUIRE shop:stuck me PX 600000`);
    const [, unlock] = /To release it: (.*)/.exec(await shell(inspect))!;
    expect(await shell(unlock)).not.toContain('failed');
    expect(await shell(`${SHOP} redis-cli EXISTS shop:stuck`)).toBe('0');
  }
});

it.runIf(isLong)("ZooKeeper's own client takes the settings of `run`", async () => {
  const main = `java -cp '${JAVA_CLIENTS}' $CLIENT_JVMFLAGS org.apache.zookeeper.ZooKeeperMain`;
  writeFileSync(join(root, 'bin/zkCli.sh'), `#!/bin/sh\nexec ${main} "$@"\n`, { mode: 0o755 });
  expect(await shell(`${SHOP} zkCli.sh whoami`)).toContain('x509: CN=shop');
});

it('bridges a lock without a flag, since every port requires a certificate', async () => {
  expect(await shell(`${ADMIN} lockstep bridge add bridged 2>&1`)).toMatch(
    /^bridged is bridged: etcd .*consul key +bridged\/\.lock$/s,
  );
});

// It comes last, because `doctor` reports the refusal.
it.runIf(testsWith('redis-cli'))('a certificate reaches only the names of its tenant', async () => {
  expect(await shell(`${SHOP.replace('shop', 'guest')} redis-cli GET shop:k`)).toMatch(/^NOAUTH/);
  expect(await shell(`${SHOP} redis-cli GET k`)).toMatch(/^NOPERM/);
});

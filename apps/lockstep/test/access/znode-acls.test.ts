import { createHash, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { BinaryWriter } from '@lockstep/model';
import { addTenant } from '@lockstep/tenants/testing';
import { expect, it, onTestFinished } from 'vitest';
import { readCheckFor } from '../../../../packages/adapter-zookeeper/src/local/read-check.ts';
import { writeAcl } from '../../../../packages/adapter-zookeeper/src/state/acl.ts';
import { TestAuthority } from '../../../../test/support/certificates.ts';
import { body, OPEN, Op, requestFrame, ZooKeeper } from '../../../../test/support/zookeeper.ts';
import { operatedMember } from '../operated-member.ts';

const SET_ACL = 7;
const EPHEMERAL_SEQUENTIAL = 3;
const only = (scheme: string, id: string) => [{ perms: 31, scheme, id }];
const FOR_PAY = only('sasl', 'pay');

/** `pay` owns /pay and has a ZooKeeper client. `shop` may read /pay. */
async function open(level = 8, rules = {}) {
  const { replica, ports, run } = await operatedMember([], rules, level);
  const prefixes = [{ space: 'zookeeper', prefix: '/pay/', isReadOnly: true }];
  const pay = await addTenant(replica, 'pay');
  const shop = await addTenant(replica, 'shop', { prefixes });
  await run('track', '/pay/', '--protocol', 'zookeeper');
  const client = await ZooKeeper.open(ports.zookeeper, 60_000);
  onTestFinished(() => client.close());
  client.write(requestFrame(-4, Op.auth, body.auth('digest', `pay:${pay.secret}`)));
  const call = async (type: number, request) =>
    expect((await client.call(type, request)).error).toBe(0);
  const typedBy = (secret: string) => (line: string) =>
    run(...line.split(' '), '--protocol', 'zookeeper', '--secret', secret, '-o', 'json').then(
      ({ out, err }) => out + err,
      String,
    );
  const [asPay, asShop] = [typedBy(pay.secret), typedBy(shop.secret)];
  return { call, pay, asPay, asShop, state: replica.state };
}

it("a tenant reads with the identities that it has at ZooKeeper's port", async () => {
  const { call, pay, asPay } = await open();
  const digest = createHash('sha1').update(`pay:${pay.secret}`).digest('base64');
  for (const acl of [FOR_PAY, only('digest', `pay:${digest}`), only('ip', '127.0.0.0/8')]) {
    const path = `/pay/${acl[0]!.scheme}`;
    await call(Op.create, body.create(path, 'hunter2', 0, acl));
    for (const line of [`get ${path}`, `get ${path} --prefix`, `changes ${path}`])
      expect(await asPay(line), line).toContain('hunter2');
  }
});

it("a caller's certificate matches an ACL with its subject", async () => {
  const authority = new TestAuthority();
  onTestFinished(() => authority.remove());
  const { raw } = new X509Certificate(readFileSync((await authority.issue('pay', [])).cert));
  const mayRead = readCheckFor({
    address: '::1',
    tenant: 'pay',
    secret: undefined,
    certificate: raw,
  });
  for (const subject of ['CN=pay', 'CN=shop']) {
    const access = new BinaryWriter(64);
    writeAcl(access, only('x509', subject));
    expect(mayRead(access.take()), subject).toBe(subject === 'CN=pay');
  }
});

it('a listing leaves out the children of an unreadable node, and says so', async () => {
  const { call, asPay, asShop } = await open();
  await call(Op.create, body.create('/pay/users', '', 0, FOR_PAY));
  await call(Op.create, body.create('/pay/users/ada', ''));
  expect(await asPay('get /pay/ --prefix')).toContain('ada');
  expect(await asShop('get /pay/ --prefix')).toContain("an ACL hides '/pay/users'");
  for (const prefix of ['/pay/', '/pay/users/'])
    expect(await asShop(`get ${prefix} --prefix`)).not.toContain('ada');
});

it.each([7, 8])(
  'an old value needs both its own ACL and the present one, at level %i',
  async (level) => {
    const { call, asShop, state } = await open(level);
    await call(Op.create, body.create('/pay/closed', 'hunter2'));
    for (const name of ['opened', 'deleted'])
      await call(Op.create, body.create(`/pay/${name}`, 'hunter2', 0, FOR_PAY));
    const { revision } = state;
    await call(SET_ACL, body.setAcl('/pay/closed', FOR_PAY));
    await call(Op.delete, body.delete('/pay/deleted'));
    await call(Op.setData, body.setData('/pay/opened', ''));
    await call(SET_ACL, body.setAcl('/pay/opened', OPEN));
    await call(Op.setData, body.setData('/pay/opened', 'public'));
    expect(await asShop('changes /pay/')).toContain('public');
    expect(await asShop('changes /pay/')).not.toContain('hunter2');
    expect(await asShop(`rollback /pay/deleted --to ${revision} --dry-run`)).toContain('ACL');
  },
);

it("a tenant sees the data of its own clients' lock nodes, and of open ones", async () => {
  const { call, asPay, asShop } = await open();
  for (const [path, acl, typed] of [
    ['/pay/own', FOR_PAY, asPay],
    ['/pay/open', OPEN, asShop],
  ] as const) {
    await call(Op.create, body.create(path, ''));
    await call(Op.create, body.create(`${path}/x__lock__`, 'worker-7', EPHEMERAL_SEQUENTIAL, acl));
    for (const line of [`inspect ${path}`, `history ${path} --holder worker`])
      expect(await typed(line), line).toContain('worker-7');
  }
});

it("with skipACL, a tenant reads all under its prefixes, as at ZooKeeper's port", async () => {
  const { call, asPay, asShop } = await open(8, { skipsAcls: true });
  await call(Op.create, body.create('/pay/a', 'hunter2', 0, FOR_PAY));
  await call(Op.create, body.create('/pay/a/x__lock__', 'hunter2', EPHEMERAL_SEQUENTIAL, FOR_PAY));
  for (const command of ['get', 'changes', 'inspect', 'history'])
    expect(await asShop(`${command} /pay/a`), command).toContain('hunter2');
  await asShop('put /shop/a private');
  expect(await asShop('get /shop/a')).toContain('private');
  expect(await asPay('get /shop/a')).not.toContain('private');
});

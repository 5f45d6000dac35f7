// What an operator sees of tenants' space and databases.
import { submitted } from '@lockstep/replica';
import { encodeSetOption, QUOTA_OPTION } from '@lockstep/state-machine';
import { addTenant, removeTenant, type TenantOptions } from '@lockstep/tenants/testing';
import { expect, it } from 'vitest';
import { operatedMember } from './operated-member.ts';

const MIB = 2 ** 20;
const database = { number: 3, adoptsKeys: false };

async function open() {
  const member = await operatedMember([], {}, 5);
  async function tenant(name: string, options: TenantOptions = {}) {
    const { secret } = await addTenant(member.replica, name, options);
    const redis = await member.connect();
    await redis.call('AUTH', secret);
    const headers = { authorization: `Bearer ${secret}` };
    return {
      say: (line: string) => redis.call(...line.split(' ')),
      get: async (path: string) =>
        (await fetch(`http://${member.address}/api/${path}`, { headers })).json(),
    };
  }
  const run = async (line: string) => JSON.stringify(await member.run(...line.split(' ')));
  const resize = (bytes: number) =>
    submitted(member.replica, encodeSetOption(QUOTA_OPTION.name, bytes));
  const alarm = async (id: string) => {
    member.clock.advance(1000);
    return (await member.get('cluster')).alarms.find((one) => one.id === id);
  };
  return { ...member, tenant, run, resize, alarm };
}

it('an alarm reports quotas that the cluster no longer holds', async () => {
  const { tenant, resize, alarm, run } = await open();
  await tenant('pay', { quotaBytes: 10 * MIB });
  await resize(10 * MIB);
  expect((await alarm('tenant-overcommitted')).reason).toMatch(/to 10 MiB, but .* 8 MiB/);
  await run('tenant set pay --quota 8MiB');
  expect(await alarm('tenant-overcommitted')).toBeUndefined();
});

it('a full tenant is advised a quota that fits, or how to make room', async () => {
  const { tenant, resize, alarm, run } = await open();
  await resize(2.5 * MIB);
  const pay = await tenant('pay', { quotaBytes: 1.5 * MIB });
  for (const key of 'abc') await pay.say(`SETRANGE pay:${key} 500000 x`);
  await run((await alarm('tenant-quota')).command.replace('lockstep ', ''));
  expect(await alarm('tenant-quota')).toBeUndefined();
  await pay.say('SETRANGE pay:d 500000 x');
  expect((await alarm('tenant-quota')).remedy).toContain('no room for a larger quota');
});

it('the commands show the shared space and what subscriptions use', async () => {
  const { tenant, resize, run } = await open();
  await resize(10 * MIB);
  await (await tenant('ads')).say('SUBSCRIBE ads:x');
  expect(await run('tenant list')).toContain('none (0 % of 8 MiB used)');
  expect(await run('tenant show ads')).toMatch(/subscriptions 1.1 KiB of 6.3 MiB at n1/);
});

it("a database that another tenant's client has selected is not given away", async () => {
  const { tenant, run } = await open();
  const shop = await tenant('shop');
  await shop.say('SELECT 3');
  await expect(run('tenant add pay --redis-database 3')).rejects.toThrow('clients of tenant shop');
  await shop.say('SELECT 0');
  expect(await run('tenant add pay --redis-database 3')).toContain('all of database 3');
});

it('a command does not inherit the secret of an earlier one in its process', async () => {
  const { replica, tenant, run } = await open();
  await tenant('shop');
  const { secret } = await addTenant(replica, 'pay');
  expect(await run(`tenant list --secret ${secret}`)).not.toContain('shop');
  expect(await run('tenant list')).toContain('shop');
});

it("a tenant's console lists its own database, and no other", async () => {
  const { tenant } = await open();
  const [pay, shop] = [await tenant('pay', { database }), await tenant('shop')];
  await pay.say('SET k v');
  expect(JSON.stringify(await pay.get('protocols'))).toContain('redis/3');
  expect(JSON.stringify(await shop.get('protocols'))).not.toContain('redis/3');
});

it.each([{}, { database }])("a database's new owner sees no earlier locks: %j", async (options) => {
  const { tenant, replica, get } = await open();
  const shop = await tenant('shop', options);
  for (const line of ['SELECT 3', 'SET shop:l former NX PX 9000']) await shop.say(line);
  const [{ protocol, name }] = (await get('locks?all=1')).locks;
  await shop.say('DEL shop:l');
  await removeTenant(replica, 'shop');
  const pay = await tenant('pay', { database });
  await pay.say('SET shop:l present NX PX 9000');
  const atAdmin = await pay.get(`lock?${new URLSearchParams({ protocol, name })}`);
  // The admin port shows an owner only as a digest.
  expect(atAdmin.history).toMatchObject([{ kind: 'granted', client: { tenant: 'pay' } }]);
  const atRedis = JSON.stringify(await pay.say('LOCK HISTORY shop:l'));
  expect(atRedis).toContain('present');
  expect(atRedis).not.toContain('former');
});

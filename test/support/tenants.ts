// Adds tenants to a running cluster, through a member's admin port on loopback.
import { equal } from 'node:assert/strict';
import type { TenantReply, TenantRequest } from '../../packages/admin/src/api.ts';
import { askAsAdmin } from './as-admin.ts';
import { RawClient } from './redis.ts';
import { body, Op, ZooKeeper } from './zookeeper.ts';

export const SMALL_QUOTA = 256 * 1024;

/** `admin` is HOST:PORT or a URL. Rejects with the member's error. */
async function post<T>(admin: string, path: string, body: object): Promise<T> {
  const response = await askAsAdmin(
    `${admin.includes('://') ? '' : 'http://'}${admin}${path}`,
    body,
  );
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
  return (await response.json()) as T;
}

export const changeTenant = (admin: string, request: TenantRequest): Promise<TenantReply> =>
  post(admin, '/api/tenants', request);

type AddOptions = Omit<TenantRequest, 'action' | 'name'> & { certificates?: readonly string[] };

/** Resolves to its secret. */
export async function addTenant(
  admin: string,
  name: string,
  { certificates = [], ...rest }: AddOptions = {},
): Promise<string> {
  const request = { action: 'add', name, addCertificates: certificates, ...rest } as const;
  return (await changeTenant(admin, request)).secret!;
}

export const setAuth = (admin: string, isEnabled: boolean): Promise<unknown> =>
  post(admin, '/api/auth', { action: isEnabled ? 'enable' : 'disable' });

/**
 * Runs `act` while the tenant `pay` is so far beyond its quota of `SMALL_QUOTA` that no reserve is
 * left. Only a client that is no tenant can write that much.
 */
export async function whileOverfull(
  protocol: 'redis' | 'zookeeper',
  port: number,
  requireLogin: (isRequired: boolean) => Promise<unknown>,
  act: () => Promise<unknown>,
): Promise<void> {
  async function fill(bytes: number): Promise<void> {
    await requireLogin(false);
    const text = 'x'.repeat(bytes);
    const client = await (protocol === 'redis' ? RawClient.open(port) : ZooKeeper.open(port));
    if (client instanceof RawClient) equal(await client.call('SET', 'pay:filler', text), '+OK\r\n');
    else equal((await client.call(Op.setData, body.setData('/pay', text))).error, 0);
    client.close();
    await requireLogin(true);
  }
  await fill(2 * SMALL_QUOTA);
  await act().finally(() => fill(0));
}

// Adds tenants to a running cluster, through a member's admin port on loopback.
import type { TenantReply, TenantRequest } from '../../packages/admin/src/api.ts';

/** `admin` is HOST:PORT or a URL. Rejects with the member's error. */
async function post<T>(admin: string, path: string, body: object): Promise<T> {
  const response = await fetch(`${admin.includes('://') ? '' : 'http://'}${admin}${path}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });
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

// Adds and changes tenants on a replica, for the tests of adapters.
import { randomFillSync } from 'node:crypto';
import type { Principal } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';
import { encodeRaiseFeatureLevel, type TenantId } from '@lockstep/state-machine';
import { credentialOfCertificate, credentialOfSecret, newSecret } from '../local/secret.ts';
import { encodeAuth, encodeChange, encodeRemove } from '../procedures/procedures.ts';
import { defaultPrefixes, Refusal, type TenantChange } from '../state/change.ts';
import { tenantsOf } from '../state/directory.ts';
import type { Limits, Prefix } from '../state/record.ts';

export interface TenantOptions extends Partial<Limits> {
  readonly certificates?: readonly string[];
  /** In addition to the default ones. */
  readonly prefixes?: readonly Prefix[];
  readonly database?: TenantChange['database'];
}

export interface AddedTenant {
  readonly name: string;
  readonly id: TenantId;
  readonly secret: string;
  readonly principal: Principal;
}

/** A manual local replica applies nothing by itself, so this steps it. */
function run(replica: Replica & { step?(): void }, command: Uint8Array): Promise<void> {
  return new Promise((resolve, failed) => {
    replica.submit(command, {
      failed,
      applied(outcome) {
        if (outcome.kind === 'void') failed(new Error(`not applied: ${outcome.reason}`));
        else if (outcome.result instanceof Refusal) failed(new Error(outcome.result.message));
        else resolve();
      },
    });
    replica.step?.();
  });
}

async function raiseLevel(replica: Replica): Promise<void> {
  if (replica.state.featureLevel >= SINCE.tenants) return;
  await run(replica, encodeRaiseFeatureLevel(SINCE.tenants));
}

export const changeTenant = (
  replica: Replica,
  change: Omit<TenantChange, 'isNew'>,
): Promise<void> => run(replica, encodeChange({ ...change, isNew: false }));

/** Raises the feature level first if it is too low. */
export async function addTenant(
  replica: Replica,
  name: string,
  { certificates = [], prefixes = [], database, ...limits }: TenantOptions = {},
): Promise<AddedTenant> {
  await raiseLevel(replica);
  const addPrefixes = [...defaultPrefixes(replica.state, name, !!database), ...prefixes];
  const addCredentials = certificates.map(credentialOfCertificate);
  await run(
    replica,
    encodeChange({ name, isNew: true, limits, addPrefixes, addCredentials, database }),
  );
  return addSecret(replica, name);
}

export async function addSecret(replica: Replica, name: string): Promise<AddedTenant> {
  const secret = newSecret({ fill: randomFillSync });
  const credential = credentialOfSecret(secret);
  await changeTenant(replica, { name, addCredentials: [credential] });
  const tenants = tenantsOf(replica.state);
  return { name, id: tenants.named(name)!.id, secret, principal: tenants.principalOf(credential)! };
}

export function revokeSecrets(replica: Replica, name: string): Promise<void> {
  const { credentials } = tenantsOf(replica.state).named(name)!.record;
  const secrets = credentials.filter(({ kind }) => kind === 'secret');
  return changeTenant(replica, { name, removeCredentials: secrets.map(({ number }) => number) });
}

export const removeTenant = (replica: Replica, name: string): Promise<void> =>
  run(replica, encodeRemove(name));

export async function setAuth(replica: Replica, isEnabled: boolean): Promise<void> {
  await raiseLevel(replica);
  await run(replica, encodeAuth(isEnabled ? 'enable' : 'disable'));
}

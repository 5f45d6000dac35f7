// Changes as the routes return them.
import { type KeyStore, keyText } from '@lockstep/replica';
import { decodeSides, hasSameAccess, type Side, type Sides } from '@lockstep/state-machine';
import { decodeClient } from '../history/records.ts';
import { bytesOf } from '../keys/json-bytes.ts';
import type { TenantCaller } from '../tenants/tenant-scope.ts';
import type { SettingChange, SettingDifference, SettingValue } from './api.ts';
import type { Change } from './question.ts';

export function shownSides(
  store: KeyStore,
  [before, after]: Sides,
): Omit<SettingDifference, 'key'> {
  const showsAcl = before && after && !hasSameAccess(before, after);
  function shown({ value, form, access, isLeased }: NonNullable<Side>): SettingValue {
    const acl = showsAcl && access && store.settings?.describeAccess?.(access);
    return {
      ...(value && { value: bytesOf(value) }),
      ...(form && { form }),
      ...(isLeased && { leased: true }),
      ...(acl && { acl }),
    };
  }
  return { ...(before && { before: shown(before) }), ...(after && { after: shown(after) }) };
}

function contentOf(store: KeyStore, { kind, sides }: Change): Partial<SettingChange> {
  if (kind === 'change') return shownSides(store, decodeSides(sides));
  return kind === 'bulk' ? { bulk: true } : { erased: kind === 'erased key' ? 'key' : 'prefix' };
}

/** A tenant sees only its own clients. */
export function shownChange(store: KeyStore, change: Change, tenant?: TenantCaller): SettingChange {
  const { key, revision, at, member, author } = change;
  const client = decodeClient(author.client);
  const isShown = client && (tenant === undefined || client.tenant === tenant.rights().name);
  return {
    key: keyText(key),
    revision,
    at,
    ...contentOf(store, change),
    ...(member && { member }),
    ...(isShown && { client }),
    ...(author.reason && { reason: author.reason }),
  };
}

import { keyBytes, keyText } from '@lockstep/replica';
import { type ApiCall, ApiError } from '../route.ts';
import type { TenantCaller } from '../tenants/tenant-scope.ts';
import type { LockMonitor } from './lock-monitor.ts';
import { type LockReader, lockReaderOf } from './lock-reader.ts';
import type { LockSource } from './lock-source.ts';

export interface LockFilter {
  readonly prefix: string;
  /** Includes plain keys that only have a TTL. */
  readonly all: boolean;
  readonly tenant: TenantCaller | undefined;
  readonly reader: LockReader;
}

/** Prefixes are compared as text, and a caller may write any byte as `\xNN`. */
export const asListed = (name: string): string => keyText(keyBytes(name));

export function filterOf(call: ApiCall): LockFilter {
  const { query, tenant } = call;
  const all = query.get('all') ?? '';
  if (!['', '0', '1', 'false', 'true'].includes(all)) throw new ApiError(400, 'all must be 0 or 1');
  return {
    prefix: asListed(query.get('prefix') ?? ''),
    all: all === '1' || all === 'true',
    tenant,
    reader: lockReaderOf(call),
  };
}

export function requireSource(monitor: LockMonitor, protocol: unknown): LockSource {
  const source = typeof protocol === 'string' ? monitor.sourceOf(protocol) : undefined;
  if (source !== undefined) return source;
  const error =
    protocol === null ? 'protocol is missing' : `unknown protocol ${JSON.stringify(protocol)}`;
  const known = monitor.sources.map((one) => one.protocol).join(', ');
  throw new ApiError(400, error, `use one of ${known}`);
}

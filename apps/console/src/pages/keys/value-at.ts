import type { Bytes, KeyRecord } from '@lockstep/admin/api';
import { type RequestError, withQuery } from '../../client/requests.ts';
import { useResource } from '../../state/resource.ts';

export const NO_VALUE: Bytes = { text: '' };

export interface ValueAt {
  /** Undefined while it loads. Empty if the key did not exist at that revision. */
  readonly value: Bytes | undefined;
  readonly exists: boolean;
  readonly error?: RequestError | undefined;
}

export function useValueAt(protocol: string, key: string, revision: number | undefined): ValueAt {
  const path = revision === undefined ? undefined : withQuery('key', { protocol, key, revision });
  const { data, error } = useResource<KeyRecord>(path);
  if (error?.status === 404) return { value: NO_VALUE, exists: false };
  return { value: data?.value, exists: data !== undefined, error };
}

import type { LockList } from '@lockstep/admin/api';
import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import { withQuery } from '../client/requests.ts';
import { live } from './live.ts';
import { type Resource, useResource } from './resource.ts';

/** The member visits every lock for each answer, so a search waits for a pause in the typing. */
const DELAY_MS = 250;
const REFRESH_MS = 3000;
/** Longer text is part of a name, and might not fit into a URL. */
const SEARCH_LENGTH_MAX = 1000;

/** Asks the member whose holders match a search, and adds their names to the table of locks. */
export function useHolderSearch(
  search: string,
  all: string | undefined,
): Resource<LockList> & { readonly isPending: boolean } {
  const client = search.trim();
  const isWanted = client !== '' && client.length <= SEARCH_LENGTH_MAX && live.hasLocks;
  const path = isWanted ? withQuery('locks', { client, all }) : undefined;
  const [settled, settle] = useState<string>();
  useEffect(() => {
    const timer = setTimeout(() => settle(path), DELAY_MS);
    return () => clearTimeout(timer);
  }, [path]);
  const found = useResource<LockList>(settled === path ? path : undefined, { everyMs: REFRESH_MS });
  useLayoutEffect(() => found.data && live.addHolders(found.data.locks), [found.data]);
  return { ...found, isPending: isWanted && !found.data && !found.error };
}

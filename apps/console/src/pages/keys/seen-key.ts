import type { KeyChange, KeyChangeReply, KeyRecord } from '@lockstep/admin/api';
import { useState } from 'preact/hooks';
import { get, post, RequestError, withQuery } from '../../client/requests.ts';

interface SeenKey {
  /** The version that the dialog shows. Undefined: the key does not exist. */
  readonly seen: KeyRecord | undefined;
  /** Fails if the key is no longer at that version. `seen` is then the new version. */
  write(change: KeyChange): Promise<KeyChangeReply>;
}

/** Lets a dialog replace only a value that the user has seen. */
export function useSeenKey(initial: KeyRecord | undefined): SeenKey {
  const [seen, setSeen] = useState(initial);
  async function write(change: KeyChange): Promise<KeyChangeReply> {
    try {
      return await post('key', { ...change, ifRevision: seen?.modRevision ?? 0 });
    } catch (error) {
      if ((error as RequestError).status !== 409) throw error;
      const path = withQuery('key', { protocol: change.protocol, key: change.key });
      const current = await get<KeyRecord>(path).catch((failure: RequestError) => {
        if (failure.status !== 404) throw failure;
        return undefined;
      });
      if (current?.modRevision === seen?.modRevision) throw error;
      setSeen(current);
      throw new RequestError(409, {
        error: 'nothing was written, because the key has changed meanwhile',
        hint: 'the comparison now starts from its present value',
      });
    }
  }
  return { seen, write };
}

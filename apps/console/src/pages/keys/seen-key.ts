import type { Bytes, KeyChange, KeyChangeReply, KeyRecord } from '@lockstep/admin/api';
import { useState } from 'preact/hooks';
import { find, post, RequestError, withQuery } from '../../client/requests.ts';

interface SeenKey {
  /** The version that the dialog shows. Undefined: the key does not exist. */
  readonly seen: KeyRecord | undefined;
  /** Whether `seen` has a value that this dialog has sent without getting an answer. */
  readonly isOwn: boolean;
  /** Whether there is such a value. Another client may have replaced it since. */
  readonly isInDoubt: boolean;
  /**
   * Fails if the key is no longer at that version. `seen` is then the new version.
   * `describe` gets the new revision.
   */
  write(change: KeyChange, value: Bytes, describe: (revision: number) => string): Promise<string>;
  /** A sentence, if the key has got this value since it was seen. */
  verify(value: Bytes): Promise<string | undefined>;
}

const isSame = (a: Bytes, b: Bytes | undefined): boolean => JSON.stringify(a) === JSON.stringify(b);

/** Lets a dialog replace only a value that the user has seen. */
export function useSeenKey(protocol: string, key: string, initial: KeyRecord | undefined): SeenKey {
  const [seen, setSeen] = useState(initial);
  const [unanswered] = useState<Bytes[]>([]);
  const read = (): Promise<KeyRecord | undefined> => find(withQuery('key', { protocol, key }));
  const isNew = (current: KeyRecord | undefined): boolean =>
    current?.modRevision !== seen?.modRevision;
  const arrival = (current: KeyRecord | undefined, value: Bytes): string | undefined =>
    isNew(current) && isSame(value, current?.value)
      ? `The key has your value, as revision ${current!.modRevision}.`
      : undefined;

  const write: SeenKey['write'] = async (change, value, describe) => {
    try {
      const ifRevision = seen?.modRevision ?? 0;
      return describe((await post<KeyChangeReply>('key', { ...change, ifRevision })).revision);
    } catch (thrown) {
      const error = thrown as RequestError;
      if (error.outcomeUnknown) unanswered.push(value);
      if (error.status !== 409) throw error;
      const current = await read();
      if (!isNew(current)) throw error;
      // A browser may repeat a request by itself, which then conflicts with its first copy.
      const arrived = arrival(current, value);
      if (arrived !== undefined) return arrived;
      setSeen(current);
      throw new RequestError(409, {
        error: 'this request wrote nothing, because the key has changed meanwhile',
        hint: 'the comparison now starts from its present value',
      });
    }
  };
  return {
    seen,
    isOwn: unanswered.some((value) => isSame(value, seen?.value)),
    isInDoubt: unanswered.length > 0,
    write,
    verify: async (value) => arrival(await read(), value),
  };
}

import { type ByteString, NameMap, toByteString, utf8Bytes } from '@lockstep/model';
import type { Adapter, InspectLocks } from '@lockstep/replica';
import type { LockRow } from '@lockstep/state-machine';
import { ApiError } from '../route.ts';

const bytesOf = (text: string): ByteString => toByteString(utf8Bytes(text));

/** For an adapter without `inspectLocks`: the rows of its last listing, and no events. */
export function listedLocks(adapter: Pick<Adapter<never>, 'name' | 'listLocks'>): InspectLocks {
  return (state) => {
    let rows = new NameMap<LockRow>();
    const summary = (key: ByteString) => {
      const row = rows.get(key);
      return row && { ...row, owner: bytesOf(row.holder) };
    };
    return {
      applied() {},
      *keys(_, clusterMs = state.time) {
        const listed = adapter.listLocks(state, clusterMs);
        const listing = new NameMap<LockRow>();
        for (const row of Array.isArray(listed)
          ? listed
          : yield* listed as Generator<undefined, LockRow[]>) {
          listing.set(bytesOf(row.name), row);
          yield;
        }
        rows = listing;
        yield* listing.keys();
      },
      summary,
      holders: (key) => [summary(key) ?? []].flat(),
      queue: () => [],
      rowFields: (key) => rows.get(key),
      counts: () => ({ held: rows.size, waiters: 0 }),
      releaseCommand() {
        const hint = "use that protocol's own client";
        throw new ApiError(501, `the ${adapter.name} adapter cannot release locks`, hint);
      },
    };
  };
}

import type { MissingMember } from '@lockstep/admin/api';
import { useEffect, useState } from 'preact/hooks';
import { get, RETRY_MS, type RequestError } from '../client/requests.ts';

/** After a slow answer, the pause is this many times as long as the request took. */
const PAUSE_FACTOR = 5;
const PAUSE_MAX_MS = 15_000;

export interface Resource<T> {
  /** The last answer. It stays when a later request fails, unless that is a 404. */
  readonly data?: T | undefined;
  /** When `data` arrived, by `performance.now()`. */
  readonly receivedAt: number;
  readonly error?: RequestError;
}

export interface Refresh {
  readonly everyMs?: number;
  /** Loads again whenever this value changes. */
  readonly version?: unknown;
}

/**
 * Loads a route under `/api`; nothing while `path` is undefined. It asks again after a transient
 * failure, and after an answer that lacks a member's part. A hidden tab does not poll.
 */
export function useResource<T>(path: string | undefined, refresh: Refresh = {}): Resource<T> {
  const { everyMs, version } = refresh;
  const [state, setState] = useState<Resource<T> & { readonly path?: string }>({ receivedAt: 0 });
  useEffect(() => {
    if (path === undefined) return;
    let isWanted = true;
    let timer: number | undefined;
    const poll = (): void => {
      if (document.hidden) timer = setTimeout(poll, everyMs ?? RETRY_MS);
      else void load();
    };
    const load = async (): Promise<void> => {
      const startedAt = performance.now();
      let isIncomplete: boolean;
      try {
        const data = await get<T & { readonly missing?: readonly MissingMember[] }>(path);
        isIncomplete = (data.missing?.length ?? 0) > 0;
        if (isWanted) setState({ path, data, receivedAt: performance.now() });
      } catch (thrown) {
        const error = thrown as RequestError;
        isIncomplete = error.isTransient;
        const failed = (last: typeof state): typeof state =>
          last.path === path && error.status !== 404
            ? { ...last, error }
            : { path, error, receivedAt: 0 };
        if (isWanted) setState(failed);
      }
      const intervalMs = isIncomplete ? Math.min(everyMs ?? RETRY_MS, RETRY_MS) : everyMs;
      if (!isWanted || intervalMs === undefined) return;
      const pauseMs = Math.min((performance.now() - startedAt) * PAUSE_FACTOR, PAUSE_MAX_MS);
      timer = setTimeout(poll, Math.max(intervalMs, pauseMs));
    };
    void load();
    return () => {
      isWanted = false;
      clearTimeout(timer);
    };
  }, [path, everyMs, version]);
  return state.path === path ? state : { receivedAt: 0 };
}

import type { SettingReader } from '@lockstep/state-machine';
import type { Entry } from './keyspaces.ts';
import { LOCK_FLAGS } from './locks/bridge.ts';
import { SEMAPHORE_FLAGS } from './locks/unserved-claims.ts';

/** Begins the form of a key that has flags. */
export const FLAGS = 'flags ';

export const settingReader: SettingReader = {
  read(get, key) {
    const record = get(key);
    if (record === undefined) return undefined;
    const { value, flags, session } = record.value as Entry;
    const form = flags === 0n ? '' : FLAGS + flags;
    // A semaphore's list of holders has no session.
    const isLeased = session !== '' || flags === LOCK_FLAGS || flags === SEMAPHORE_FLAGS;
    return { value, form, isLeased, modRevision: record.modRevision };
  },
};

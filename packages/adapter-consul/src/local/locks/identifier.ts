import { type ByteString, toByteString } from '@lockstep/model';
import type { StateView } from '@lockstep/state-machine';
import { ENTRIES, SESSIONS } from '../../state/keyspaces.ts';

const IDENTIFIER_BYTES_MAX = 256;

/** Recipes put their host or id into the key's value. Without one, the session's name is used. */
export function identifierOf(
  state: StateView,
  key: ByteString,
  session: ByteString,
  value: Uint8Array | undefined = state.get(ENTRIES, key)?.value.value,
): ByteString | undefined {
  if (value?.length) return toByteString(value.subarray(0, IDENTIFIER_BYTES_MAX));
  return state.get(SESSIONS, session)?.value.name.slice(0, IDENTIFIER_BYTES_MAX) || undefined;
}

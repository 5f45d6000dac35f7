import { type Extension, forcedReleaseProcedure } from '@lockstep/state-machine';
import { consulPlaces } from '../state/bridge-place.ts';
import { breakHold } from '../state/entry-writes.ts';
import { holdOf } from '../state/holds.ts';
import {
  ENTRIES,
  KEY_HOLDS,
  NAMED_HOLDS,
  RESTORES,
  SESSION_LEASE,
  SESSIONS,
  TOMBSTONES,
} from '../state/keyspaces.ts';
import { ProcedureId } from './ids.ts';
import { createSession, destroySession, sessionEnded } from './sessions.ts';
import { askForTurn } from './turn.ts';
import { txnProcedure } from './txn.ts';

const forcedRelease = forcedReleaseProcedure(
  ProcedureId.ForcedRelease,
  'consul.forced-release',
  (tx, { key, token }) => {
    if (holdOf(tx, key)?.token !== token) return false;
    breakHold(tx, key);
    return true;
  },
);

export const consulExtension: Extension = {
  name: 'consul',
  keyspaces: [ENTRIES, TOMBSTONES, SESSIONS, NAMED_HOLDS, KEY_HOLDS, RESTORES],
  procedures: [txnProcedure, createSession, destroySession, askForTurn, forcedRelease],
  places: consulPlaces,
  leaseKinds: [{ kind: SESSION_LEASE, graceAfterElection: true, endsWithIncarnation: false }],
  leaseEnded: new Map([[SESSION_LEASE, sessionEnded]]),
};

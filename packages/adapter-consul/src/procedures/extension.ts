import type { Extension } from '@lockstep/state-machine';
import { tenantsExtension } from '@lockstep/tenants';
import {
  ENTRIES,
  KEY_HOLDS,
  NAMED_HOLDS,
  RESTORES,
  SESSION_LEASE,
  SESSIONS,
  TOMBSTONES,
} from '../state/keyspaces.ts';
import { consulPlaces } from '../state/locks/bridge.ts';
import { forcedRelease } from './forced-release.ts';
import { createSession, destroySession, sessionEnded } from './sessions.ts';
import { askForTurn } from './turn.ts';
import { txnProcedure } from './txn.ts';

export const consulExtension: Extension = {
  name: 'consul',
  uses: [tenantsExtension],
  keyspaces: [ENTRIES, TOMBSTONES, SESSIONS, NAMED_HOLDS, KEY_HOLDS, RESTORES],
  procedures: [txnProcedure, createSession, destroySession, askForTurn, forcedRelease],
  places: consulPlaces,
  leaseKinds: [{ kind: SESSION_LEASE, graceAfterElection: true, endsWithIncarnation: false }],
  leaseEnded: new Map([[SESSION_LEASE, sessionEnded]]),
};

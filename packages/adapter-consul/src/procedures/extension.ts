import type { Extension } from '@lockstep/state-machine';
import { tenantsExtension } from '@lockstep/tenants';
import {
  DELETED_PREFIXES,
  ENTRIES,
  KEY_HOLDS,
  NAMED_HOLDS,
  RESTORES,
  SESSION_LEASE,
  SESSIONS,
  TOMBSTONES,
} from '../state/keyspaces.ts';
import { consulPlaces } from '../state/locks/bridge.ts';
import { CATALOG, checkLeaseEnded } from '../state/services/catalog.ts';
import { CATALOG_REVISIONS, CHECK_LEASE, SESSION_CHECKS } from '../state/services/records.ts';
import { settingReader } from '../state/setting-reader.ts';
import { forcedRelease } from './forced-release.ts';
import { deregister, register, report } from './services.ts';
import {
  createSession,
  createSessionWithChecks,
  destroySession,
  sessionEnded,
} from './sessions.ts';
import { askForTurn } from './turn.ts';
import { insistentTxn, txnProcedure } from './txn.ts';

export const consulExtension: Extension = {
  name: 'consul',
  uses: [tenantsExtension],
  keyspaces: [
    ENTRIES,
    TOMBSTONES,
    SESSIONS,
    NAMED_HOLDS,
    KEY_HOLDS,
    RESTORES,
    CATALOG,
    CATALOG_REVISIONS,
    SESSION_CHECKS,
    DELETED_PREFIXES,
  ],
  settings: new Map([[ENTRIES, settingReader]]),
  procedures: [
    txnProcedure,
    insistentTxn,
    createSession,
    destroySession,
    askForTurn,
    forcedRelease,
    createSessionWithChecks,
    register,
    report,
    deregister,
  ],
  places: consulPlaces,
  leaseKinds: [SESSION_LEASE, CHECK_LEASE].map((kind) => ({
    kind,
    graceAfterElection: true,
    endsWithIncarnation: false,
  })),
  leaseEnded: new Map([
    [SESSION_LEASE, sessionEnded],
    [CHECK_LEASE, checkLeaseEnded],
  ]),
};

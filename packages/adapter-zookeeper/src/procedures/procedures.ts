import type { AnyProcedure } from '@lockstep/state-machine';
import { adminWrite } from './admin-write.ts';
import { CHANGE_PROCEDURES } from './changes.ts';
import { forcedRelease } from './forced-release.ts';
import { IMPORT_PROCEDURES } from './import.ts';
import { rollback, rollbackWithAcls } from './rollback.ts';
import { attachSession, closeSession, openSession } from './sessions.ts';

export const ZOOKEEPER_PROCEDURES: readonly AnyProcedure[] = [
  openSession,
  attachSession,
  closeSession,
  ...CHANGE_PROCEDURES,
  adminWrite,
  rollback,
  rollbackWithAcls,
  forcedRelease,
  ...IMPORT_PROCEDURES,
];

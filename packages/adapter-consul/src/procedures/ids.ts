const FAMILY = 0x0500;

export const ProcedureId = {
  Txn: FAMILY + 1,
  CreateSession: FAMILY + 2,
  DestroySession: FAMILY + 3,
  AskForTurn: FAMILY + 4,
  ForcedRelease: FAMILY + 5,
  Register: FAMILY + 6,
  Report: FAMILY + 7,
  Deregister: FAMILY + 8,
} as const;

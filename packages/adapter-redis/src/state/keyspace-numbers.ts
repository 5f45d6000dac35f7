/** Redis's default. */
export const DATABASES = 16;
/** Further databases, one for each Redlock port. */
export const INSTANCES = 7;

/** Table numbers in the checkpoint. They are never reused. */
export const FIRST_TABLE = 0x0400;
export const SCRIPTS_TABLE = FIRST_TABLE + DATABASES;
/** Sixteen tables of elements and one of collections. */
export const FIRST_ELEMENTS_TABLE = 0x0420;
export const FUNCTIONS_TABLE = FIRST_ELEMENTS_TABLE + DATABASES + 1;
export const USERS_TABLE = FUNCTIONS_TABLE + 1;
export const SCRIPT_USES_TABLE = USERS_TABLE + 1;
export const SUBSCRIPTIONS_TABLE = SCRIPT_USES_TABLE + 1;
export const FORWARDING_TABLE = SUBSCRIPTIONS_TABLE + 1;
export const FORWARDING_ACCESS_TABLE = FORWARDING_TABLE + 1;
const FIRST_INSTANCE_TABLE = 0x0440;
const FIRST_INSTANCE_ELEMENTS_TABLE = 0x0450;

export function recordsTable(db: number): number {
  return db < DATABASES ? FIRST_TABLE + db : FIRST_INSTANCE_TABLE + db - DATABASES;
}

export function elementsTable(db: number): number {
  return db < DATABASES
    ? FIRST_ELEMENTS_TABLE + db
    : FIRST_INSTANCE_ELEMENTS_TABLE + db - DATABASES;
}

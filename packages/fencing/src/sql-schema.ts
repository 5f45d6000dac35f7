// Migration tools drop a table that no model has, and a new, empty table would pass stale tokens.
// This SQL prevents or detects that, for both `SqlFenceStore` and `lockstep fence sql`.
import { createFences } from './sql.ts';

export const MARKS_LOST =
  'lockstep_fences is missing. Restore it: empty marks would pass stale tokens';

export const ONE_AT_A_TIME = `  -- Two deployments may run this at once.
  PERFORM pg_advisory_xact_lock(hashtext('lockstep_fence'));`;

/** PostgreSQL prints this function's name when it refuses to drop the table. */
export const PIN = 'lockstep_fence_needs_these_marks';

export const REFUSE_LOST_MARKS = `  IF to_regclass('lockstep_fences') IS NULL AND EXISTS (
    SELECT FROM pg_proc WHERE proname IN ('lockstep_fence', '${PIN}')
      AND pg_function_is_visible(oid)
  ) THEN
    RAISE '${MARKS_LOST}'
      USING ERRCODE = 'undefined_table', HINT = 'Or stop all lock holders, and then run: '
        '${createFences('postgresql').text}';
  END IF;`;

export const PIN_MARKS = `  -- This function's argument makes DROP TABLE lockstep_fences fail.
  IF to_regprocedure('${PIN}(lockstep_fences)') IS NULL THEN
    CREATE FUNCTION ${PIN}(lockstep_fences) RETURNS boolean
      LANGUAGE sql AS 'SELECT true';
  END IF;`;

export const CREATE_POSTGRESQL_MARKS = `DO $lockstep$ BEGIN
${ONE_AT_A_TIME}
${REFUSE_LOST_MARKS}
  ${createFences('postgresql').text};
${PIN_MARKS}
END $lockstep$`;

export const MYSQL_TABLE = `SELECT 1 FROM information_schema.TABLES
    WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = 'lockstep_fences'`;

export const MYSQL_PROCEDURE = `SELECT 1 FROM information_schema.ROUTINES
    WHERE ROUTINE_SCHEMA = DATABASE() AND ROUTINE_NAME = 'lockstep_fence'`;

/** In MySQL a procedure cannot depend on a table, but it shows that the table has existed. */
export const ARE_MYSQL_MARKS_LOST = `EXISTS (${MYSQL_PROCEDURE})
  AND NOT EXISTS (${MYSQL_TABLE})`;

const START_AGAIN = 'Or stop all lock holders and apply lockstep fence sql mysql --remove first';

export const MYSQL_MARKS_LOST = `${MARKS_LOST}. ${START_AGAIN}`;

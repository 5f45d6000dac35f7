export { CALLS_PREFIX } from './sql.ts';
export {
  ARE_MYSQL_MARKS_LOST,
  MARKS_LOST,
  MYSQL_MARKS_LOST,
  MYSQL_PROCEDURE,
  MYSQL_TABLE,
  ONE_AT_A_TIME,
  PIN,
  PIN_MARKS,
  REFUSE_LOST_MARKS,
} from './sql-schema.ts';

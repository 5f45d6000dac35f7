// A procedure, not a function: a server with a binary log refuses to create functions that write.
import { createFences } from '@lockstep/fencing';
import { INVALID_ARGUMENT, SQLSTATE, TOKEN_MAX } from './contract.ts';

/** The name of a mark must equal what `SqlFenceStore` stores, also where that shortens it. */
export const INSTALL_MYSQL = String.raw`-- Call this first in each transaction:
--   CALL lockstep_fence('RESOURCE', TOKEN);
-- A stale token raises SQLSTATE ${SQLSTATE.staleToken}. Roll back after any error.
-- Users need EXECUTE on the procedure, and SELECT, INSERT and UPDATE on lockstep_fences.

-- A procedure keeps the mode in which it was created.
SET @lockstep_sql_mode = @@sql_mode, sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION';

${createFences('mysql').text};

DELIMITER //
-- The token is text because a numeric parameter would accept 41.5 or '42nd' as 42.
CREATE PROCEDURE IF NOT EXISTS lockstep_fence(
  resource_name LONGTEXT CHARACTER SET utf8mb4 COLLATE utf8mb4_bin,
  token_text TEXT CHARACTER SET utf8mb4
) MODIFIES SQL DATA SQL SECURITY INVOKER
BEGIN
  DECLARE stored_name VARBINARY(255);
  DECLARE offered DECIMAL(65, 30);
  DECLARE highest BIGINT;
  DECLARE message VARCHAR(128) CHARACTER SET utf8mb4;
  -- Only a transaction keeps a savepoint. Without one, the mark would be unlocked before the write.
  DECLARE EXIT HANDLER FOR 1305 SIGNAL SQLSTATE '${SQLSTATE.notFenced}'
    SET MESSAGE_TEXT = 'lockstep_fence needs a transaction. Run START TRANSACTION first';
  SAVEPOINT lockstep_fence;
  RELEASE SAVEPOINT lockstep_fence;

  -- Some drivers send every number as a double, which may have an exponent.
  IF token_text REGEXP '^[0-9]{1,16}([.][0-9]{1,30})?(e1[0-5])?$' THEN
    SET offered = token_text;
  END IF;
  IF resource_name IS NULL OR offered IS NULL OR offered <> FLOOR(offered)
    OR offered NOT BETWEEN 1 AND ${TOKEN_MAX} THEN
    SIGNAL SQLSTATE '${SQLSTATE.invalidArgument}'
      SET MESSAGE_TEXT = '${INVALID_ARGUMENT}';
  END IF;

  IF LENGTH(resource_name) <= 255 THEN
    SET stored_name = resource_name;
  ELSE
    -- As in @lockstep/fencing: the first 64 UTF-16 units, made printable, and a hash.
    SET stored_name = CONCAT(
      LEFT(REGEXP_REPLACE(
        REGEXP_REPLACE(LEFT(resource_name, 64), '[\\x{10000}-\\x{10FFFF}]', '__'),
        '[^A-Za-z0-9_-]', '_'), 64),
      '#', SHA2(resource_name, 256));
  END IF;

  -- This locks the mark until the transaction ends.
  INSERT INTO lockstep_fences (resource, token) VALUES (stored_name, offered)
    ON DUPLICATE KEY UPDATE token = GREATEST(token, offered);
  SELECT token INTO highest FROM lockstep_fences WHERE resource = stored_name FOR UPDATE;
  IF highest > offered THEN
    SET message = CONCAT('Stale token ', FLOOR(offered), ' for ''', LEFT(resource_name, 64),
      ''', highest is ', highest);
    SIGNAL SQLSTATE '${SQLSTATE.staleToken}' SET MESSAGE_TEXT = message;
  END IF;
END//
DELIMITER ;

SET sql_mode = @lockstep_sql_mode;`;

export const REMOVE_MYSQL = `-- The high-water marks in lockstep_fences stay.
DROP PROCEDURE IF EXISTS lockstep_fence;`;

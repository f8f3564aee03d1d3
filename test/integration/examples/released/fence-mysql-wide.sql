-- Fencing tokens of leasehold. This can run again.
-- A client that splits it at semicolons needs another delimiter: see 'leasehold fence --help'.
-- To remove all of it, after the triggers of each table:
--   DROP PROCEDURE leasehold_fence; DROP PROCEDURE leasehold_require_fence;
--   DROP PROCEDURE leasehold_require_binary_fence; DROP TABLE leasehold_fences;

-- The highest token of each lock, and the connection that showed it, until that shows an old one.
CREATE TABLE IF NOT EXISTS leasehold_fences (
  lock_name varchar(768) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin PRIMARY KEY,
  token decimal(65) NOT NULL,
  shown_by bigint unsigned NOT NULL
) ENGINE = InnoDB;

/*!80000 DROP PROCEDURE IF EXISTS leasehold_before_install */ /*M! DO 0 */;
CREATE /*M! OR REPLACE */ PROCEDURE leasehold_before_install()
BEGIN
  -- Upgrades a table of 64-bit tokens. This waits for open transactions that have shown a token.
  IF EXISTS (SELECT 1 FROM information_schema.columns WHERE table_schema = database()
    AND table_name = 'leasehold_fences' AND column_name = 'token' AND data_type = 'bigint') THEN
    ALTER TABLE leasehold_fences MODIFY token decimal(65) NOT NULL;
  END IF;
  -- MySQL drops the grants on a procedure with it. They are saved if this user may read them.
  SET @leasehold_grantees = NULL;
  IF version() NOT LIKE '%MariaDB%' THEN
    BEGIN
      DECLARE EXIT HANDLER FOR 1044, 1142, 1143 BEGIN END;
      SET @leasehold_grantees = (SELECT json_arrayagg(concat(quote(User), '@', quote(Host)))
        FROM mysql.procs_priv WHERE Db = database() AND Routine_name = 'leasehold_fence'
        AND find_in_set('Execute', Proc_priv) AND concat(User, '@', Host) <> current_user());
    END;
  END IF;
END;
CALL leasehold_before_install();
DROP PROCEDURE leasehold_before_install;

-- Transactions call this first. The row stays locked until they end, so later holders wait for them.
-- The token is passed as text, because without strict mode a numeric parameter accepts anything.
/*!80000 DROP PROCEDURE IF EXISTS leasehold_fence */ /*M! DO 0 */;
CREATE /*M! OR REPLACE */ PROCEDURE leasehold_fence(name varchar(768) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin, shown varchar(80))
BEGIN
  DECLARE given, highest decimal(65);
  DECLARE message varchar(128);
  IF shown IS NULL OR shown NOT REGEXP '^-?[0-9]{1,65}([.]0*)?$' THEN
    SET message = left(concat('fencing token ', coalesce(shown, 'NULL'),
      ' is not an integer (lock ', name, ')'), 128);
    SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = message;
  END IF;
  SET given = shown;
  -- A random number identifies the connection: connection_id() repeats after a restart or failover.
  -- It has 60 bits, because MariaDB can read an unsigned variable as signed.
  IF @leasehold_connection IS NULL THEN
    SET @leasehold_connection = cast(conv(left(sha2(uuid(), 256), 15), 16, 10) AS signed);
  END IF;
  INSERT INTO leasehold_fences VALUES (name, given, @leasehold_connection)
    ON DUPLICATE KEY UPDATE
    shown_by = if(token <= given, @leasehold_connection,
      if(shown_by = @leasehold_connection, 0, shown_by)),
    token = greatest(token, given);
  SELECT token INTO highest FROM leasehold_fences WHERE lock_name = name FOR UPDATE;
  IF highest > given THEN
    SET message = left(concat('stale fencing token ', given, ': ', highest,
      ' has been used since (lock ', name, ')'), 128);
    SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = message;
  ELSEIF highest < given THEN
    SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT =
      'the fencing token does not fit into leasehold_fences: run the script of leasehold fence again';
  END IF;
END;

/*!80000 DROP PROCEDURE IF EXISTS leasehold_require_fence */ /*M! DO 0 */;
CREATE /*M! OR REPLACE */ PROCEDURE leasehold_require_fence(name varchar(768) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin, is_new_row boolean)
BEGIN
  DECLARE latest bigint unsigned;
  DECLARE message varchar(128);
  -- A new row may be the first that anybody hears of its lock.
  IF NOT is_new_row OR name IS NULL
    OR EXISTS (SELECT 1 FROM leasehold_fences WHERE lock_name = name) THEN
    SELECT max(shown_by) INTO latest FROM leasehold_fences WHERE lock_name = name FOR UPDATE;
    IF NOT coalesce(latest = @leasehold_connection, FALSE) THEN
      SET message = left(concat('this transaction has shown no fencing token (lock ',
        coalesce(name, 'NULL'), '): begin it with CALL leasehold_fence'), 128);
      SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = message;
    END IF;
  END IF;
END;

-- A binary key appears in the name of its lock as lowercase hex digits. If the bytes are text and a
-- token has been shown for the name with that text, that name is used instead.
/*!80000 DROP PROCEDURE IF EXISTS leasehold_require_binary_fence */ /*M! DO 0 */;
CREATE /*M! OR REPLACE */ PROCEDURE leasehold_require_binary_fence(
  template varchar(768) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin,
  placeholder varchar(768) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin,
  row_key blob, is_new_row boolean)
BEGIN
  DECLARE key_text varchar(768) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;
  BEGIN
    DECLARE EXIT HANDLER FOR 1300, 1366, 1977, 3854 BEGIN END; -- The bytes are not UTF-8.
    SET key_text = convert(row_key USING utf8mb4);
  END;
  IF NOT (cast(key_text AS binary) <=> row_key) OR NOT EXISTS (
    SELECT 1 FROM leasehold_fences WHERE lock_name = replace(template, placeholder, key_text)) THEN
    SET key_text = lower(hex(row_key));
  END IF;
  CALL leasehold_require_fence(replace(template, placeholder, key_text), is_new_row);
END;

/*!80000 DROP PROCEDURE IF EXISTS leasehold_after_install */ /*M! DO 0 */;
CREATE /*M! OR REPLACE */ PROCEDURE leasehold_after_install()
BEGIN
  WHILE json_length(@leasehold_grantees) > 0 DO
    SET @leasehold_grant = concat('GRANT EXECUTE ON PROCEDURE leasehold_fence TO ',
      json_unquote(json_extract(@leasehold_grantees, '$[0]')));
    PREPARE leasehold_grant FROM @leasehold_grant;
    EXECUTE leasehold_grant;
    DEALLOCATE PREPARE leasehold_grant;
    SET @leasehold_grantees = json_remove(@leasehold_grantees, '$[0]');
  END WHILE;
  -- Without strict mode, a 64-bit column has stored larger tokens as this value. The real ones are
  -- lost, and every one of them is higher, so the next token is accepted even if it is stale.
  IF EXISTS (SELECT 1 FROM leasehold_fences WHERE token = 9223372036854775807) THEN
    SELECT concat('The token of lock ', lock_name, ' was clamped to 64 bits. Late writes are',
      ' accepted until its current holder calls leasehold_fence.') AS warning
      FROM leasehold_fences WHERE token = 9223372036854775807;
  END IF;
END;
CALL leasehold_after_install();
DROP PROCEDURE leasehold_after_install;

-- To allow writes to this table without a token again:
--   DROP TRIGGER `leasehold_insert_prices`;
--   DROP TRIGGER `leasehold_update_prices`;
--   DROP TRIGGER `leasehold_delete_prices`;
DROP TRIGGER IF EXISTS `leasehold_insert_prices`;
CREATE TRIGGER `leasehold_insert_prices` AFTER INSERT ON `prices` FOR EACH ROW
BEGIN
  CALL leasehold_require_fence('prices', FALSE);
END;
DROP TRIGGER IF EXISTS `leasehold_update_prices`;
CREATE TRIGGER `leasehold_update_prices` AFTER UPDATE ON `prices` FOR EACH ROW
BEGIN
  CALL leasehold_require_fence('prices', FALSE);
END;
DROP TRIGGER IF EXISTS `leasehold_delete_prices`;
CREATE TRIGGER `leasehold_delete_prices` AFTER DELETE ON `prices` FOR EACH ROW
BEGIN
  CALL leasehold_require_fence('prices', FALSE);
END;

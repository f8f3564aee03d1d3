-- Fencing tokens of leasehold. This can run again.
-- A client that splits it at semicolons needs another delimiter: see 'leasehold fence --help'.
-- To remove all of it, after the triggers of each table:
--   DROP PROCEDURE leasehold_fence; DROP PROCEDURE leasehold_require_fence; DROP TABLE leasehold_fences;

-- The highest token of each lock, and the connection that showed it, until that shows an old one.
CREATE TABLE IF NOT EXISTS leasehold_fences (
  lock_name varchar(768) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin PRIMARY KEY,
  token bigint NOT NULL,
  shown_by bigint unsigned NOT NULL
) ENGINE = InnoDB;

-- Transactions call this first. The row stays locked until they end, so later holders wait for them.
CREATE PROCEDURE IF NOT EXISTS leasehold_fence(name varchar(768) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin, shown bigint)
BEGIN
  DECLARE highest bigint;
  DECLARE message varchar(128);
  INSERT INTO leasehold_fences VALUES (name, shown, connection_id())
    ON DUPLICATE KEY UPDATE
    shown_by = if(token <= shown, connection_id(), if(shown_by = connection_id(), 0, shown_by)),
    token = greatest(token, shown);
  SELECT token INTO highest FROM leasehold_fences WHERE lock_name = name FOR UPDATE;
  IF highest > shown THEN
    SET message = left(concat('stale fencing token ', shown, ': ', highest,
      ' has been used since (lock ', name, ')'), 128);
    SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = message;
  END IF;
END;

CREATE PROCEDURE IF NOT EXISTS leasehold_require_fence(name varchar(768) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin, is_new_row boolean)
BEGIN
  DECLARE latest bigint unsigned;
  DECLARE message varchar(128);
  -- A new row may be the first that anybody hears of its lock.
  IF NOT is_new_row OR name IS NULL
    OR EXISTS (SELECT 1 FROM leasehold_fences WHERE lock_name = name) THEN
    SELECT max(shown_by) INTO latest FROM leasehold_fences WHERE lock_name = name FOR UPDATE;
    IF latest IS NULL OR latest <> connection_id() THEN
      SET message = left(concat('this transaction has shown no fencing token (lock ',
        coalesce(name, 'NULL'), '): begin it with CALL leasehold_fence'), 128);
      SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = message;
    END IF;
  END IF;
END;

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
-- Fencing tokens of leasehold. This can run again.
-- A client that splits it at semicolons needs another delimiter: see 'leasehold fence --help'.
-- To remove all of it, after the triggers of each table:
--   DROP PROCEDURE leasehold_fence; DROP PROCEDURE leasehold_require_fence; DROP TABLE leasehold_fences;

-- The highest token of each lock, and the connection that showed it, until that shows an old one.
CREATE TABLE IF NOT EXISTS leasehold_fences (
  lock_name varchar(768) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin PRIMARY KEY,
  token bigint NOT NULL,
  shown_by bigint unsigned NOT NULL
) ENGINE = InnoDB;

-- Transactions call this first. The row stays locked until they end, so later holders wait for them.
CREATE PROCEDURE IF NOT EXISTS leasehold_fence(name varchar(768) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin, shown bigint)
BEGIN
  DECLARE highest bigint;
  DECLARE message varchar(128);
  INSERT INTO leasehold_fences VALUES (name, shown, connection_id())
    ON DUPLICATE KEY UPDATE
    shown_by = if(token <= shown, connection_id(), if(shown_by = connection_id(), 0, shown_by)),
    token = greatest(token, shown);
  SELECT token INTO highest FROM leasehold_fences WHERE lock_name = name FOR UPDATE;
  IF highest > shown THEN
    SET message = left(concat('stale fencing token ', shown, ': ', highest,
      ' has been used since (lock ', name, ')'), 128);
    SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = message;
  END IF;
END;

CREATE PROCEDURE IF NOT EXISTS leasehold_require_fence(name varchar(768) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin, is_new_row boolean)
BEGIN
  DECLARE latest bigint unsigned;
  DECLARE message varchar(128);
  -- A new row may be the first that anybody hears of its lock.
  IF NOT is_new_row OR name IS NULL
    OR EXISTS (SELECT 1 FROM leasehold_fences WHERE lock_name = name) THEN
    SELECT max(shown_by) INTO latest FROM leasehold_fences WHERE lock_name = name FOR UPDATE;
    IF latest IS NULL OR latest <> connection_id() THEN
      SET message = left(concat('this transaction has shown no fencing token (lock ',
        coalesce(name, 'NULL'), '): begin it with CALL leasehold_fence'), 128);
      SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = message;
    END IF;
  END IF;
END;

-- To allow writes to this table without a token again:
--   DROP TRIGGER `leasehold_insert_account`;
--   DROP TRIGGER `leasehold_update_account`;
--   DROP TRIGGER `leasehold_delete_account`;
DROP TRIGGER IF EXISTS `leasehold_insert_account`;
CREATE TRIGGER `leasehold_insert_account` AFTER INSERT ON `account` FOR EACH ROW
BEGIN
  CALL leasehold_require_fence(replace('account-{id}', '{id}', NEW.`id`), TRUE);
END;
DROP TRIGGER IF EXISTS `leasehold_update_account`;
CREATE TRIGGER `leasehold_update_account` AFTER UPDATE ON `account` FOR EACH ROW
BEGIN
  CALL leasehold_require_fence(replace('account-{id}', '{id}', OLD.`id`), FALSE);
  CALL leasehold_require_fence(replace('account-{id}', '{id}', NEW.`id`), FALSE);
END;
DROP TRIGGER IF EXISTS `leasehold_delete_account`;
CREATE TRIGGER `leasehold_delete_account` AFTER DELETE ON `account` FOR EACH ROW
BEGIN
  CALL leasehold_require_fence(replace('account-{id}', '{id}', OLD.`id`), FALSE);
END;

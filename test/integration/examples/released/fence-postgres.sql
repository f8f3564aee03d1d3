-- Fencing tokens of leasehold. This can run again.
-- To remove all of it, from all tables: DROP SCHEMA leasehold CASCADE;

CREATE SCHEMA IF NOT EXISTS leasehold;
GRANT USAGE ON SCHEMA leasehold TO PUBLIC;

-- The highest token of each lock, and the last transaction that showed one.
CREATE TABLE IF NOT EXISTS leasehold.fences (
  lock text PRIMARY KEY,
  token bigint NOT NULL,
  shown_in xid8 NOT NULL
);

-- Transactions call this first. The row stays locked until they end, so later holders wait for them.
CREATE OR REPLACE FUNCTION leasehold.fence(name text, shown bigint) RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER SET search_path = '' AS $$
DECLARE
  highest bigint;
BEGIN
  INSERT INTO leasehold.fences AS f VALUES (name, shown, pg_current_xact_id())
    ON CONFLICT (lock) DO UPDATE
    SET token = greatest(f.token, excluded.token), shown_in = excluded.shown_in
    RETURNING token INTO highest;
  IF highest > shown THEN
    RAISE EXCEPTION 'stale fencing token %: % has been used since (lock %)', shown, highest, name;
  END IF;
  RETURN shown;
END $$;

CREATE OR REPLACE FUNCTION leasehold.require_fence(name text, is_new_row boolean) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = '' AS $$
DECLARE
  is_shown boolean;
BEGIN
  SELECT shown_in = pg_current_xact_id() INTO is_shown FROM leasehold.fences WHERE lock = name;
  -- A new row may be the first that anybody hears of its lock.
  IF NOT coalesce(is_shown, is_new_row AND name IS NOT NULL) THEN
    RAISE EXCEPTION 'this transaction has shown no fencing token (lock %)', name
      USING HINT = format('Begin it with SELECT leasehold.fence(%L, token).', name);
  END IF;
END $$;

CREATE OR REPLACE FUNCTION leasehold.check_write() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  name text := TG_ARGV[0];
  key text := TG_ARGV[1];
BEGIN
  IF TG_LEVEL = 'STATEMENT' THEN
    PERFORM leasehold.require_fence(name, false);
    RETURN NULL;
  END IF;
  IF TG_OP <> 'INSERT' THEN
    PERFORM leasehold.require_fence(replace(name, '{' || key || '}', to_jsonb(OLD) ->> key), false);
  END IF;
  IF TG_OP <> 'DELETE' THEN
    PERFORM leasehold.require_fence(
      replace(name, '{' || key || '}', to_jsonb(NEW) ->> key), TG_OP = 'INSERT');
  END IF;
  RETURN NULL;
END $$;

-- To allow writes to this table without a token again:
--   DROP TRIGGER leasehold_fence ON "prices";
--   DROP TRIGGER leasehold_fence_truncate ON "prices";
CREATE OR REPLACE TRIGGER leasehold_fence
  BEFORE INSERT OR UPDATE OR DELETE ON "prices"
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.check_write('prices');
CREATE OR REPLACE TRIGGER leasehold_fence_truncate
  BEFORE TRUNCATE ON "prices"
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.check_write('prices');
-- Fencing tokens of leasehold. This can run again.
-- To remove all of it, from all tables: DROP SCHEMA leasehold CASCADE;

CREATE SCHEMA IF NOT EXISTS leasehold;
GRANT USAGE ON SCHEMA leasehold TO PUBLIC;

-- The highest token of each lock, and the last transaction that showed one.
CREATE TABLE IF NOT EXISTS leasehold.fences (
  lock text PRIMARY KEY,
  token bigint NOT NULL,
  shown_in xid8 NOT NULL
);

-- Transactions call this first. The row stays locked until they end, so later holders wait for them.
CREATE OR REPLACE FUNCTION leasehold.fence(name text, shown bigint) RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER SET search_path = '' AS $$
DECLARE
  highest bigint;
BEGIN
  INSERT INTO leasehold.fences AS f VALUES (name, shown, pg_current_xact_id())
    ON CONFLICT (lock) DO UPDATE
    SET token = greatest(f.token, excluded.token), shown_in = excluded.shown_in
    RETURNING token INTO highest;
  IF highest > shown THEN
    RAISE EXCEPTION 'stale fencing token %: % has been used since (lock %)', shown, highest, name;
  END IF;
  RETURN shown;
END $$;

CREATE OR REPLACE FUNCTION leasehold.require_fence(name text, is_new_row boolean) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = '' AS $$
DECLARE
  is_shown boolean;
BEGIN
  SELECT shown_in = pg_current_xact_id() INTO is_shown FROM leasehold.fences WHERE lock = name;
  -- A new row may be the first that anybody hears of its lock.
  IF NOT coalesce(is_shown, is_new_row AND name IS NOT NULL) THEN
    RAISE EXCEPTION 'this transaction has shown no fencing token (lock %)', name
      USING HINT = format('Begin it with SELECT leasehold.fence(%L, token).', name);
  END IF;
END $$;

CREATE OR REPLACE FUNCTION leasehold.check_write() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  name text := TG_ARGV[0];
  key text := TG_ARGV[1];
BEGIN
  IF TG_LEVEL = 'STATEMENT' THEN
    PERFORM leasehold.require_fence(name, false);
    RETURN NULL;
  END IF;
  IF TG_OP <> 'INSERT' THEN
    PERFORM leasehold.require_fence(replace(name, '{' || key || '}', to_jsonb(OLD) ->> key), false);
  END IF;
  IF TG_OP <> 'DELETE' THEN
    PERFORM leasehold.require_fence(
      replace(name, '{' || key || '}', to_jsonb(NEW) ->> key), TG_OP = 'INSERT');
  END IF;
  RETURN NULL;
END $$;

-- To allow writes to this table without a token again:
--   DROP TRIGGER leasehold_fence ON "account";
--   DROP TRIGGER leasehold_fence_truncate ON "account";
SELECT "id" FROM "account" LIMIT 0; -- Fails if there is no such column.
CREATE OR REPLACE TRIGGER leasehold_fence
  AFTER INSERT OR UPDATE OR DELETE ON "account"
  FOR EACH ROW EXECUTE FUNCTION leasehold.check_write('account-{id}', 'id');
CREATE OR REPLACE TRIGGER leasehold_fence_truncate
  BEFORE TRUNCATE ON "account"
  FOR EACH STATEMENT EXECUTE FUNCTION leasehold.check_write('account-{id}');

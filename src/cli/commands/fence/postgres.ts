import { quoted, type FencedTable } from './sql.ts';

// The function leasehold.fence must keep its return type, bigint. After a change of type, the prepared statements of
// running programs would fail with "cached plan must not change result type".
// No event trigger protects new partitions from TRUNCATE: it would need a superuser, and run on all DDL.
const POSTGRES = `-- Fencing tokens of leasehold. This can run again.
-- To remove all of it, from all tables: DROP SCHEMA leasehold CASCADE;
-- Each other role that passes tokens or writes to a protected table needs:
--   GRANT USAGE ON SCHEMA leasehold TO app;
--   GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA leasehold TO app;

CREATE SCHEMA IF NOT EXISTS leasehold;

-- The highest token of each lock, and the last transaction that showed one.
CREATE TABLE IF NOT EXISTS leasehold.fences (
  lock text PRIMARY KEY,
  token numeric NOT NULL,
  shown_in xid8 NOT NULL
);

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
  IF TG_LEVEL = 'STATEMENT' OR key IS NULL THEN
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

-- A table, its partitions at all levels, and the tables that inherit from it.
CREATE OR REPLACE FUNCTION leasehold.table_tree(root regclass) RETURNS SETOF pg_class
LANGUAGE sql STABLE AS $$
  WITH RECURSIVE tree(id) AS (
    SELECT root::oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = id)
  SELECT pg_class.* FROM pg_class JOIN tree ON oid = id
$$;

-- Makes a table refuse writes without a token. The key is the column in braces in the lock's name.
CREATE OR REPLACE PROCEDURE leasehold.protect(root regclass, name text, key text DEFAULT NULL)
LANGUAGE plpgsql AS $$
DECLARE
  member pg_class;
  is_per_row boolean;
BEGIN
  IF key IS NOT NULL THEN
    EXECUTE format('SELECT %I FROM %s LIMIT 0', key, root); -- Fails if there is no such column.
  END IF;
  FOR member IN SELECT * FROM leasehold.table_tree(root) LOOP
    -- A statement trigger fires only for the table that the statement names. A row trigger also
    -- fires for writes through a parent, and PostgreSQL copies it to present and future partitions.
    is_per_row := key IS NOT NULL OR member.relkind = 'p'
      OR EXISTS (SELECT FROM pg_inherits WHERE inhrelid = member.oid);
    IF member.oid = root OR NOT member.relispartition THEN
      EXECUTE format('CREATE OR REPLACE TRIGGER leasehold_fence %s INSERT OR UPDATE OR DELETE ON %s
          FOR EACH %s EXECUTE FUNCTION leasehold.check_write(%s)',
        CASE WHEN is_per_row THEN 'AFTER' ELSE 'BEFORE' END, member.oid::regclass,
        CASE WHEN is_per_row THEN 'ROW' ELSE 'STATEMENT' END,
        concat_ws(', ', quote_literal(name), quote_literal(key)));
    END IF;
    -- TRUNCATE triggers are not copied: call this procedure again after you add a partition.
    -- Foreign tables can have them from PostgreSQL 16 on.
    IF member.relkind <> 'f' OR current_setting('server_version_num')::int >= 160000 THEN
      EXECUTE format('CREATE OR REPLACE TRIGGER leasehold_fence_truncate BEFORE TRUNCATE ON %s
          FOR EACH STATEMENT EXECUTE FUNCTION leasehold.check_write(%L)', member.oid::regclass, name);
    END IF;
  END LOOP;
END $$;

CREATE OR REPLACE PROCEDURE leasehold.unprotect(root regclass) LANGUAGE plpgsql AS $$
DECLARE
  member pg_class;
BEGIN
  FOR member IN SELECT * FROM leasehold.table_tree(root) LOOP
    IF member.oid = root OR NOT member.relispartition THEN
      EXECUTE format('DROP TRIGGER IF EXISTS leasehold_fence ON %s', member.oid::regclass);
    END IF;
    EXECUTE format('DROP TRIGGER IF EXISTS leasehold_fence_truncate ON %s', member.oid::regclass);
  END LOOP;
END $$;

-- One block, so that concurrent transactions always find exactly one leasehold.fence.
DO $install$
DECLARE
  narrow oid := to_regprocedure('leasehold.fence(text, bigint)');
  is_new boolean := narrow IS NULL AND to_regprocedure('leasehold.fence(text, numeric)') IS NULL;
  privilege record;
BEGIN
  -- Upgrades a table of 64-bit tokens. This waits for open transactions that have shown a token.
  IF pg_typeof((SELECT token FROM leasehold.fences WHERE false)) = 'bigint'::regtype THEN
    ALTER TABLE leasehold.fences ALTER token TYPE numeric;
  END IF;

  -- Transactions call this first. The row stays locked until they end, so later holders wait for them.
  -- Ignore the result: it is the token if that fits into a bigint, and otherwise NULL.
  CREATE OR REPLACE FUNCTION leasehold.fence(name text, shown numeric) RETURNS bigint
  LANGUAGE plpgsql SECURITY DEFINER SET search_path = '' AS $$
  DECLARE
    highest numeric;
    idle_limit interval := current_setting('idle_in_transaction_session_timeout');
    needs_limit boolean := idle_limit = '0';
  BEGIN
    IF shown IS NULL OR trim_scale(shown)::text !~ '^-?[0-9]+$' THEN
      RAISE EXCEPTION 'fencing token % is not an integer (lock %)', shown, name;
    END IF;
    -- A long limit for the whole server is no choice of the caller. pg_settings is slow, so it comes last.
    IF idle_limit > '1 hour' THEN
      SELECT source NOT IN ('session', 'client', 'user', 'database', 'database user') INTO needs_limit
        FROM pg_catalog.pg_settings s WHERE s.name = 'idle_in_transaction_session_timeout';
    END IF;
    -- A frozen holder would keep the row locked, and block all later holders.
    IF needs_limit THEN
      PERFORM set_config('idle_in_transaction_session_timeout', '1min', true);
    END IF;
    INSERT INTO leasehold.fences AS f VALUES (name, shown, pg_current_xact_id())
      ON CONFLICT (lock) DO UPDATE
      SET token = greatest(f.token, excluded.token), shown_in = excluded.shown_in
      RETURNING token INTO highest;
    IF highest > shown THEN
      RAISE EXCEPTION 'stale fencing token %: % has been used since (lock %)', shown, highest, name;
    END IF;
    RETURN CASE WHEN shown <= 9223372036854775807 THEN shown END;
  END $$;

  -- Whoever may pass a token can stop all writers with a high one. An upgrade keeps the grants.
  IF is_new THEN
    REVOKE ALL ON ROUTINE leasehold.fence, leasehold.require_fence, leasehold.check_write,
      leasehold.table_tree, leasehold.protect, leasehold.unprotect FROM PUBLIC;
  END IF;

  -- Replaces the function for 64-bit tokens, and keeps its owner and privileges. As an overload it
  -- would make calls with an untyped parameter ambiguous.
  IF narrow IS NOT NULL THEN
    EXECUTE format('ALTER FUNCTION leasehold.fence(text, numeric) OWNER TO %s',
      (SELECT proowner::regrole FROM pg_proc WHERE oid = narrow));
    FOR privilege IN SELECT a.* FROM pg_proc, aclexplode(proacl) a WHERE oid = narrow AND grantee <> 0 LOOP
      EXECUTE format('GRANT EXECUTE ON FUNCTION leasehold.fence(text, numeric) TO %s %s',
        privilege.grantee::regrole, CASE WHEN privilege.is_grantable THEN 'WITH GRANT OPTION' END);
    END LOOP;
    IF NOT has_function_privilege('public', narrow, 'EXECUTE') THEN
      REVOKE EXECUTE ON FUNCTION leasehold.fence(text, numeric) FROM PUBLIC;
    END IF;
    DROP FUNCTION leasehold.fence(text, bigint);
  END IF;
END $install$;
`;

/** Generates the fencing script for PostgreSQL 14 and later. */
export function postgresFence(fenced?: FencedTable): string {
  if (!fenced) return POSTGRES;
  const { path, lock, column } = fenced;
  const table = path.map((name) => quoted(name, '"')).join('.');
  const values = column === undefined ? [table, lock] : [table, lock, column];
  return `${POSTGRES}
-- To allow writes to this table without a token again:
--   CALL leasehold.unprotect(${quoted(table, "'")});
CALL leasehold.protect(${values.map((value) => quoted(value, "'")).join(', ')});
`;
}

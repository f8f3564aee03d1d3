import { Client } from 'pg';
import { servePrimitives, type Primitive } from '../primitives/driver.ts';

const client = new Client({
  host: '127.0.0.1',
  port: Number(process.env.PEER_PORT),
  user: 'postgres',
  database: 'postgres',
});
await client.connect();
// Serialize the setup with a lock, because concurrent `create table if not exists` statements can fail.
await client.query(`
  begin;
  select pg_advisory_xact_lock(0);
  create table if not exists held (id int primary key);
  create table if not exists counter (value bigint);
  insert into counter select 0 where not exists (select from counter);
  commit`);

/** A named statement is parsed and planned only once, which saves a third of the server's CPU time. */
function prepared(text: string): () => Promise<unknown> {
  return () => client.query({ name: text, text });
}

function statements(acquire: string, release: string): Primitive {
  return { acquire: prepared(acquire), release: prepared(release) };
}

const id = String(process.pid);

servePrimitives(
  {
    bare: statements(`insert into held values (${id})`, `delete from held where id = ${id}`),
    mutex: statements('select pg_advisory_lock(1)', 'select pg_advisory_unlock(1)'),
    writing: statements('select pg_advisory_lock(2)', 'select pg_advisory_unlock(2)'),
    reading: statements('select pg_advisory_lock_shared(2)', 'select pg_advisory_unlock_shared(2)'),
    counter: { acquire: prepared('update counter set value = value + 1 returning value') },
  },
  () => client.end(),
);

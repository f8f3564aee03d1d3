drop schema if exists orders cascade;
create schema orders;
-- One row for each shard, with the fence of its latest owner who was here.
create table orders.shard (shard int primary key, fence numeric(30) not null);
create table orders.customer (name text primary key, parcels int not null default 0);
create table orders.purchase (
  id int generated always as identity primary key,
  customer text not null references orders.customer,
  -- So all orders of a customer are in the same of the 8 shards.
  shard int not null generated always as (abs(hashtext(customer) % 8)) stored,
  is_sent bool not null default false
);
create index on orders.purchase (shard, id) where not is_sent;
-- What comes of the orders: the parcels of a customer are numbered.
create table orders.parcel (
  customer text not null, number int not null, purchase int not null, sender text not null,
  primary key (customer, number)
);

insert into orders.customer select 'customer-' || n from generate_series(1, 40) n;
insert into orders.purchase (customer) select 'customer-' || 1 + n * 7 % 40 from generate_series(1, 200) n;

-- One of two banks, each with a database of its own: north, or south.
drop table if exists account, transfer, receipt;
-- `fence` is the highest fencing token of the account's lock that this bank has seen.
create table account (
  name text primary key, balance bigint not null check (balance >= 0), fence numeric(30) not null default 0
);
-- The journal: what accounts of this bank are to pay to whom, and how far it is:
-- asked -> debited -> done, or refused.
create table transfer (
  id text primary key,
  source text not null references account,
  target text not null check (length(target) between 1 and 200), -- must be a valid lock name
  amount int not null check (amount > 0),
  state text not null default 'asked'
);
create index on transfer (id) where state in ('asked', 'debited');
-- The transfers that this bank has credited. An id is unique only within the paying bank.
create table receipt (source text, transfer text, primary key (source, transfer));

insert into account select current_database() || '/' || n, 100 from generate_series(1, 2) n;
insert into transfer
  select current_database() || '-' || n, current_database() || '/' || 1 + n % 2,
    case current_database() when 'north' then 'south' else 'north' end || '/' || 1 + n / 2 % 2,
    -- The last one is more than anybody has.
    case n when 19 then 1000 else 10 end
  from generate_series(10, 19) n;

drop table if exists invoice;
create table invoice (id int primary key, fence numeric(30) not null default 0, sent_at timestamptz);
insert into invoice (id) select generate_series(1, 5);

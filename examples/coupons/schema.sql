drop schema if exists coupons cascade;
create schema coupons;
-- The one row that the lock protects. `fence` is the highest fencing token so far.
-- `open_payment` is a payment that may have been charged, and has no coupon yet.
create table coupons.sale (coupons_left int not null, fence numeric(30) not null, open_payment text);
create table coupons.sold (buyer text not null, shop text not null);
create index on coupons.sold (buyer);
insert into coupons.sale values (40, 0);

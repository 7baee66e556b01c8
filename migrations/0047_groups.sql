-- oldest program: 18
-- Orders and payments are reviewed as a group after each change, and an operator's decision is checked before it
-- applies.

create table group_reviews (
    id         bigint generated always as identity primary key,
    order_id   text collate "C" not null,
    created_at timestamptz not null default clock_timestamp(),
    due_at     timestamptz not null default clock_timestamp()
);
create index group_reviews_due on group_reviews (due_at);
create index group_reviews_by_order on group_reviews (order_id);
comment on table group_reviews is 'Changes after which a worker has yet to compare the payments and orders of a group.';

create table payment_decisions (
    id              bigint generated always as identity primary key,
    refund_no       text collate "C" not null,
    order_id        text collate "C" not null,
    kind            text not null check (kind in ('pay', 'accept', 'return')),
    rest_minor      bigint,
    reason          text not null,
    operator_kind   text,
    operator_name   text,
    shown_reason    text not null,
    shown_minor     bigint,
    shown_went_back boolean not null,
    shown_open      boolean not null,
    created_at      timestamptz not null default clock_timestamp(),
    due_at          timestamptz not null default clock_timestamp(),
    state           text not null default 'pending' check (state in ('pending', 'applied', 'unverified', 'rejected')),
    problem         text
);
create unique index payment_decisions_pending on payment_decisions (refund_no) where state = 'pending';
create index payment_decisions_due on payment_decisions (due_at);
comment on table payment_decisions is 'Decisions of operators about entries, from their request until an hour after their end.';
comment on column payment_decisions.kind is 'pay is an acceptance that requires a pending order.';
comment on column payment_decisions.shown_reason is 'Like the other shown_ columns, a fact about the entry at the time of the request.';
comment on column payment_decisions.shown_open is 'True if the order was pending or unclassified.';
comment on column payment_decisions.due_at is 'Time of the next attempt, or else of the deletion of the row.';
comment on column payment_decisions.state is 'unverified: applied although no query was possible.';

alter table payments add column shop_paid_with text;
comment on column payments.shop_paid_with is 'Payment that the paid order named in a shop file''s table at its last review.';

alter table order_book
    add column groups_reviewed_since timestamptz not null default now(),
    add column released_before timestamptz;
comment on column order_book.groups_reviewed_since is 'A payment that was accepted earlier does not make another one surplus.';
comment on column order_book.released_before is 'Orders that were due earlier were on hold until `overdue order close-old`.';

-- functions/payment_groups.sql has the body.
create function overdue_entry_ended() returns trigger language plpgsql as $$ begin return null; end $$;
create trigger entry_ended after update on refunds for each row
    when (new.state = 'succeeded' and (old.state, old.resolution) is distinct from (new.state, new.resolution))
    execute function overdue_entry_ended();

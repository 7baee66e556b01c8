-- oldest program: 18
-- Refunds are verified before their request, and entries for an operator are reviewed while they wait.

alter table refunds
    add column failure text check (failure in ('repeatable', 'final')),
    add column overridden_hold text,
    add column override_note text,
    add column accepted_at timestamptz;
create index refunds_to_review on refunds (next_attempt_at) where state = 'needs_person';
comment on column refunds.failure is
    'Whether a retry can fix a refund that needs an operator. Null if it was held before it could fail.';
comment on column refunds.overridden_hold is 'Obstacle in spite of which an operator has requested the refund.';
comment on column refunds.override_note is
    'Who did so, and why. It is not part of reason, because a repeated request must not differ.';
comment on column refunds.accepted_at is 'Set while the entry of an accepted payment waits for the shop to record it.';
comment on column refunds.obstacle is
    'Current reason why the row needs an operator. Null: the refund has failed, or the cause still applies.';
comment on column refunds.next_attempt_at is
    'Time of the next request or query of a refund, or of the next review of a row that needs an operator.';

alter table received_payments add column refunded_minor bigint;
comment on column received_payments.refunded_minor is
    'Highest refunded amount in any notification. Queries at Alipay omit partial refunds.';

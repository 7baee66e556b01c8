-- oldest program: 18
-- A named account, such as `alipay:app`, is a gateway of its own. Two applications of one merchant may see the same
-- transaction, which must still pay only one trade. For all other names, the new index equals the old one.

create unique index payments_by_provider_transaction
    on payments (transaction_id, regexp_replace(gateway, '^(wechat|alipay|stripe):[a-z0-9]{1,20}$', '\1'))
    where transaction_id is not null and not combined;

-- Programs recognise a violation by the index's name.
drop index if exists payments_by_transaction;
alter index payments_by_provider_transaction rename to payments_by_transaction;

-- oldest program: 18
-- Corrects messages and hints of errors that a shop's own SQL receives. The functions keep their code, settings and rights.

do $$
declare
    change record;
begin
    for change in
        select * from (values
            ('overdue_refuse_copy', 'docs/contract.md says how to write the view',
                'docs/own-tables.md describes how to write the view'),
            ('overdue_payment_written', 'order %s has nothing to pay, and a gateway takes no payments of nothing',
                'order %s has the amount 0, so it cannot be paid at a gateway'),
            ('overdue_payment_written', 'takes no trade number like %s',
                'does not accept the trade number %s'),
            ('overdue_payment_written', 'takes no %s, and order %s is to be paid in it',
                'does not accept %s, the currency of order %s'),
            ('overdue_payment_written', 'Have the order paid at another gateway',
                'Use another gateway for this order'),
            ('overdue_order_created', 'which takes no trade number like that',
                'which does not accept its ID as a trade number'),
            ('overdue_arm', 'One in the past fires at once',
                'A timer in the past fires at once'),
            ('overdue_arm', 'has at most 8192 bytes, these are %s',
                'may have at most 8192 bytes, but has %s'),
            ('overdue_arm', 'Keep what is large in a table of your own, and give its key',
                'Store large data in a table of your own, and pass its key')
        ) as changes (function, old_text, new_text)
    loop
        execute replace(pg_get_functiondef(change.function::regproc), change.old_text, change.new_text);
    end loop;
end
$$;

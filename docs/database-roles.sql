-- Database roles with no more rights than each part needs. Run this file in Overdue's database, as the owner, after
-- `overdue migrate`, and again after an upgrade. If its tables are in a schema of their own, `set search_path = overdue` first.
-- The roles cannot log in. Grant them to users of your own, such as
--
--     create user relay_1 password '…' in role overdue_relay;
--
-- and give each process the URL of its own user. `overdue migrate` needs the owner.

do $$
declare
    name text;
begin
    foreach name in array array['overdue_relay', 'overdue_worker', 'overdue_mirror', 'overdue_api', 'overdue_operator', 'overdue_timers', 'overdue_webhooks', 'overdue_console'] loop
        if not exists (select 1 from pg_roles where rolname = name) then
            execute format('create role %I nologin', name);
        end if;
        execute format('grant usage on schema %I to %I', current_schema(), name);
        if not has_database_privilege(name, current_database(), 'connect') then
            execute format('grant connect on database %I to %I', current_database(), name);
        end if;
    end loop;
end
$$;

-- Every process checks that the schema is the version that it needs.
grant select on overdue_migrations to overdue_relay, overdue_worker, overdue_api, overdue_operator;

-- Functions that statements and checks of tables call, for databases in which PUBLIC may not execute functions.
grant execute on function overdue_event, overdue_is_id, overdue_items, overdue_order_id, overdue_refuse_copy, overdue_require_stock_written
    to overdue_worker, overdue_mirror, overdue_webhooks, overdue_operator;
grant execute on function overdue_decide_payment, overdue_payment_rules, overdue_payment_outcome, overdue_joint_amount, overdue_next_recheck,
    overdue_transaction_key, overdue_transaction_named, overdue_trades_under_way, overdue_shop_status to overdue_worker, overdue_operator;
grant execute on function overdue_next_early_query, overdue_recordable_at, overdue_head_start_end, overdue_missed_trades, overdue_trade_key,
    overdue_payment_facts, overdue_is_for_workers, overdue_query_by_workers, overdue_query_by_sweep, overdue_provider
    to overdue_worker, overdue_operator;
grant execute on function overdue_add_notice, overdue_end_entry, overdue_revise_entry, overdue_reduce_entry,
    overdue_pass_to_shop, overdue_reopen_entry, overdue_refund_entry, overdue_retry_refund, overdue_schedule_step,
    overdue_schedule_recheck, overdue_entry_reason, overdue_is_paid_with, overdue_refund_failure, overdue_open_entry,
    overdue_resume_entry, overdue_review_group, overdue_payment_past, overdue_is_paid_back, overdue_pays_other_order,
    overdue_was_unclassified
    to overdue_worker, overdue_operator;

-- Relay: publishes the outbox. It reads only the status and deadline of orders, for metrics.
grant select, update (claimed_until, refused_type, events, data), delete on outbox to overdue_relay;
grant select, insert, update on parked to overdue_relay;

-- Worker and sweep: settle orders. They cannot create them, cannot change amount or items, and delete only old, settled ones.
grant select, update (status, paid_at, closed_at, transaction_id) on orders to overdue_worker;
grant select on order_items to overdue_worker;
grant select, update (available, reserved) on inventory to overdue_worker;
grant insert, select (id, order_id, from_status, to_status, at, idempotency_key) on order_log to overdue_worker;
grant select (key), insert on idempotency_keys to overdue_worker;
grant insert on outbox to overdue_worker;
grant select, delete on unreserved_orders to overdue_worker;
grant select, insert, update on payments to overdue_worker;
grant select, insert, update on refunds, received_payments to overdue_worker;
grant select, update, delete on group_reviews to overdue_worker;
grant select, insert, update, delete on payment_decisions to overdue_worker;
grant select, insert, update on gateways to overdue_worker;
grant execute on function overdue_register_account, overdue_next_query to overdue_worker;
grant select, insert on registered_services to overdue_worker, overdue_webhooks;
grant select, insert on order_book to overdue_worker;
grant select, insert, update, delete on parked to overdue_worker;
-- Start and sweep: functions find their tables, and the stock of orders that the shop's SQL has changed is corrected.
grant execute on function overdue_find_tables, overdue_first_start, overdue_settle_revived, overdue_return_freed_stock to overdue_worker;
-- Late payments, reminders, and the deletion of old orders.
grant execute on function overdue_accepts_late, overdue_lock_revivals, overdue_prune, overdue_transaction_use to overdue_worker;
grant select, insert, update on order_policy to overdue_worker;
grant select, update (next_look_at) on order_options to overdue_worker;
grant select, insert, update, delete on reminders to overdue_worker;
-- Timers: fires those that are due, and deletes old ones. Commands from RabbitMQ arm and cancel timers.
grant select, update (state, fired_at, changed_at), delete on timers to overdue_worker;
grant execute on function overdue_arm, overdue_cancel to overdue_worker;

-- Mirror: if orders are in a service or in tables of the shop (OVERDUE_SHOP_URL, OVERDUE_SHOP_FILE), worker and API keep a row for
-- each. Only in that case, give their users this role as well: `grant overdue_mirror to worker_1`.
grant insert (id, status, amount_minor, currency, payment_deadline, created_at, paid_at),
    update (amount_minor, currency, payment_deadline, created_at) on orders to overdue_mirror;
grant select, insert, update, delete on shop_closes, shop_rechecks, trade_closes, hook_calls, unconfirmed_calls to overdue_mirror;
grant update (searched_to, old_before, old_orders, shop_away_since, shop_problem, seen_until, has_recent_old_orders)
    on order_book to overdue_mirror;
grant select on replaced_orders to overdue_mirror;
grant execute on function overdue_replace_order to overdue_mirror;
-- Workers record when they first see a row of the shop, also during a dry run.
grant select, insert, update on shop_sightings to overdue_worker;
grant update (clock_settings, clock_lags_s, fitting_time_zone) on order_book to overdue_worker;
grant update (backlog_orders, backlog_pending, backlog_progress_at, backlog_counted_at, backlog_recent_orders,
    backlog_recent_s) on order_book to overdue_worker;
grant select on shop_sightings, shop_closes, replaced_orders, hook_calls, unconfirmed_calls to overdue_operator;
grant update (retry_at, postponed_since) on hook_calls to overdue_operator;
grant select on shop_closes, shop_rechecks, hook_calls to overdue_worker;
grant select, delete on shop_rechecks, trade_closes to overdue_operator;

-- Webhooks: reads which endpoints are stopped, stops those that answer 410, and publishes the event.
grant select on overdue_migrations to overdue_webhooks;
grant select, insert on webhook_endpoints to overdue_webhooks;
grant insert on outbox to overdue_webhooks;

-- A service that may arm and cancel timers, and nothing else.
grant execute on function overdue_arm, overdue_cancel to overdue_timers;

-- API: creates, pays and cancels orders, closes those that a request finds overdue, and deletes its old responses. Arms timers.
grant overdue_worker to overdue_api;
grant update (due_at) on timers to overdue_api;
grant insert, update (payment_deadline) on orders to overdue_api;
grant insert on order_items to overdue_api;
grant select, insert, update on order_options to overdue_api;
grant select on order_log to overdue_api;
grant execute on function overdue_begin_payment to overdue_api;
grant select, insert, update, delete on api_requests to overdue_api;
-- The API records its checks of orders, and the sweep leader deletes old ones.
grant insert, update on order_checks to overdue_api;
grant select, update (changed_at), delete on order_checks to overdue_worker;

-- Operator: audit, doctor, order show, refunds. Reads everything, and resolves the refunds that need an operator.
grant select on orders, order_items, inventory, order_log, idempotency_keys, outbox, payments, refunds, api_requests, timers
    to overdue_operator;
grant execute on function overdue_arm, overdue_cancel to overdue_operator;
grant select, insert, update on parked to overdue_operator;
grant select on received_payments, group_reviews, payment_decisions to overdue_operator;
grant update (state, succeeded_at, updated_at, problem, attempts, next_attempt_at, retried_at, resolution,
    overridden_hold, override_note)
    on refunds to overdue_operator;
grant select, update on gateways to overdue_operator;
grant select, update on registered_services to overdue_operator;
grant execute on function overdue_open_trades, overdue_unrecorded_trades, overdue_record_trades, overdue_forget_account, overdue_give_up_account,
    overdue_disown_trades to overdue_operator;
grant select, delete, update (old_before, old_orders) on order_book to overdue_operator;
grant select on missing_stock, unreserved_orders to overdue_operator;
grant execute on function overdue_close_held, overdue_prune to overdue_operator;
grant select, insert, update on order_policy to overdue_operator;
grant select on order_options, order_checks to overdue_operator;
grant select, insert, delete on webhook_endpoints to overdue_operator;
grant insert on outbox to overdue_operator;

-- Every process stores its heartbeat. The sweep leader deletes old rows.
grant select, insert, update, delete on processes to overdue_relay, overdue_worker, overdue_webhooks;
grant select, insert, update on process_minutes, minute_totals to overdue_relay, overdue_worker, overdue_webhooks;
grant delete on process_minutes, minute_totals to overdue_worker;
grant select, insert, update, delete on recovery_totals, close_totals to overdue_worker;
-- Processes record the steps of each order.
grant insert on order_trail to overdue_relay, overdue_worker, overdue_webhooks;
grant select (at), delete on order_trail to overdue_worker;
grant select on probes to overdue_relay, overdue_worker, overdue_webhooks;
grant select on processes, process_minutes, minute_totals, recovery_totals, close_totals, probes, order_trail, operator_actions, checks
    to overdue_operator;
-- Operator actions are kept for a year.
grant select (id, at, action, state, changed_at), update (state, after, changed_at), delete on operator_actions to overdue_worker;

-- Console: has the operator's rights. It also closes and extends orders, accepts and returns payments, fires timers, requests probes of
-- gateways, and records each action with its operator.
grant overdue_operator to overdue_console;
grant update (payment_deadline, status, paid_at, transaction_id) on orders to overdue_console;
grant update (available, reserved) on inventory to overdue_console;
grant insert, update on payments to overdue_console;
grant insert, update (recheck_at, amount_minor, obstacle, failure, went_back, accepted_at) on refunds to overdue_console;
grant insert, update on payment_decisions to overdue_console;
grant insert on order_log to overdue_console;
grant update (due_at) on timers to overdue_console;
grant insert, update on processes, process_minutes, minute_totals, probes, operator_actions, checks to overdue_console;
grant delete on processes to overdue_console;
-- "Check now" queries the gateway and stores a payment that it finds. A worker then records it.
grant insert, update on order_checks to overdue_console;
grant update (order_id, decide_by) on received_payments to overdue_console;

-- Daily reconciliation: the sweep stores its results, and operators dismiss unknown payments. Assigning one needs the console's role.
grant select, insert, update, delete on statement_days to overdue_worker;
grant select, insert on statement_differences to overdue_worker, overdue_console;
grant select, insert, delete on unknown_payments to overdue_worker;
grant select on statement_days, statement_differences to overdue_operator;
grant select, update (dismissed_at, dismissal) on unknown_payments to overdue_operator;
grant insert on received_payments to overdue_console;

-- Dry run: every process compares its mode with that of the deployment. Operators switch it, as does --watch.
grant select on watch_mode to overdue_relay, overdue_worker, overdue_webhooks, overdue_operator;
grant execute on function overdue_switch_mode to overdue_relay, overdue_worker, overdue_webhooks, overdue_console;
grant select, insert, update on watched_orders to overdue_relay, overdue_worker;
grant select, insert, update on watched_trades to overdue_worker;
grant update (armed_at, listed_at, closing_problem) on watch_mode to overdue_worker;
grant select, delete on watched_orders, watched_trades, watch_history to overdue_operator;
grant execute on function overdue_set_mode to overdue_operator;

-- Pauses, and deadlines that only Overdue stores.
grant select on pauses, deadline_changes to overdue_relay, overdue_worker, overdue_webhooks, overdue_operator;
grant execute on function overdue_is_paused, overdue_is_payable, overdue_is_close_requested, overdue_deadline,
    overdue_deadline_in_effect, overdue_older_processes
    to overdue_relay, overdue_worker, overdue_webhooks, overdue_operator;
grant execute on function overdue_pause, overdue_resume to overdue_operator;
grant execute on function overdue_keep_deadline to overdue_api, overdue_console;

-- Health and metrics (`--listen`) read these in every process.
grant select (created_at, event, events) on outbox to overdue_worker, overdue_api;
grant select (id, status, payment_deadline) on orders to overdue_relay;
grant select (order_id, gateway, trade_no, state, under_way_at) on payments to overdue_relay;
grant select (trade_no, gateway, outcome, reason) on received_payments to overdue_relay, overdue_webhooks;
grant execute on function overdue_trades_under_way, overdue_missed_trades to overdue_relay, overdue_webhooks;
grant select on order_book to overdue_relay, overdue_webhooks;
grant select (order_id, error, retry_at) on hook_calls to overdue_relay, overdue_webhooks;
grant select (state, cause, trade_no) on refunds to overdue_relay;
grant select (state, due_at, changed_at) on timers to overdue_relay;
grant select (created_at, event, events) on outbox to overdue_webhooks;
grant select (id, status, payment_deadline) on orders to overdue_webhooks;
grant select (state, cause, trade_no) on refunds to overdue_webhooks;
grant select (state, due_at, changed_at) on timers to overdue_webhooks;
grant select on parked, payments to overdue_webhooks;

//! Shop files on PostgreSQL. `tests/shops` covers the logic that all databases share; these tests cover the driver,
//! and one path through each feature. `statuses` covers shared logic too, because it needs no server of its own here.

mod checks;
mod closes;
mod compare;
mod costs;
mod deadline_column;
mod extra;
mod hook_calls;
mod hook_client;
mod hook_pings;
mod limits;
mod listing;
mod locks;
mod numbers;
mod pauses;
mod processes;
mod published_numbers;
mod reconcile_command;
mod schedules;
mod schemas;
mod search;
mod select_only;
mod shop;
mod statuses;
mod test_hook;
mod times;
mod watch;
mod without_amount;

//! The console, over HTTP and in a browser.

mod access;
mod actions;
mod attention;
mod below_a_path;
mod books;
mod charts;
pub(crate) mod chinese;
mod extra;
mod forms;
mod home;
mod order_list;
mod order_page;
mod order_states;
mod pages;
mod pause;
mod processes;
mod search;
mod search_indexes;
pub(crate) mod stage;
mod upgrade;

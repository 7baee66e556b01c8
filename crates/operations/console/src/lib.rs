//! The console: web pages on which operators see the state of Overdue and act on orders, parked messages, refunds and
//! timers. The server renders complete pages, so they work without JavaScript; with it they refresh themselves.
//!
//! Pages are fetched again instead of updated by event streams: over HTTP/1.1 a browser opens only about six
//! connections per server, so a few tabs with a stream each would block all others. An open stream would also delay a
//! shutdown. There is no JSON API for the pages, because it would be a second interface to secure.
//!
//! Start with [`router()`], which lists the path of every page. A page consists of `page/NAME.rs` and
//! `templates/NAME.html`: for example `page/refunds.rs` and `templates/refunds.html`.
//!
//! | folder | contents |
//! | --- | --- |
//! | `src/page` | pages: each loads its rows and fills its template |
//! | `src/actions` | actions behind the buttons, and their record in `operator_actions` |
//! | `src/queries` | SQL that only the pages need |
//! | `src/text` | all texts, in English and Chinese |
//! | `templates` | HTML; `base.html` is the frame of every page |
//! | `assets` | style sheet, scripts and icon |

mod access;
mod actions;
mod asset;
mod attention_helpers;
mod console;
mod format;
mod layout;
mod menu;
mod notice;
mod page;
mod page_request;
mod parameters;
pub mod queries;
mod query_cache;
mod reference;
mod rejection_limiter;
mod report_cache;
mod router;
#[cfg(test)]
mod samples;
mod snapshot;
mod technical;
mod template_helpers;
mod text;
mod users;
mod users_file;

pub use access::{Access, TrustedProxy};
pub use console::{CheckRunner, Context};
pub use helpdesk::Action;
pub use router::{PAGES, router};
pub use users::{Users, hash_password};
pub use users_file::{InvalidUsers, PASSWORD_CHARACTERS_MIN, Role};

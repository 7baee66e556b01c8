//! End-to-end tests against the Stripe simulator. `shop` contains the shared fixture.

mod api;
mod authorizations;
mod credentials;
mod extensions;
mod payments;
mod refunds;
mod rejected_closes;
mod shop;
mod under_way;

//! Stripe tests. The official Python SDK creates the payments through `examples/stripe/payments.py`, either at the
//! simulator or at `localstripe`, an independent fake that does not support Checkout Sessions.

mod python;
mod shop;
mod webhooks;
mod with_localstripe;
mod with_simulator;

//! Authentication of a call, and access to the trades that its key can see.

use serde_json::Value;

use super::error::ApiError;
use super::form::Form;
use super::objects;
use crate::message::SimRequest;
use crate::shared::Shared;
use crate::stripe_entry::{is_stripe, trade_no_of};
use crate::{
    InjectedFault, Ledger, Merchant, STRIPE_LIVE_KEY, STRIPE_OTHER_ACCOUNT_KEY, State, StripeStage, TradeEntry,
};

/// Call with a valid key.
pub(super) struct ApiRequest<'a> {
    merchant: &'static Merchant,
    pub(super) ledger: &'a Ledger,
    pub(super) http: &'a SimRequest,
    pub(super) key: &'a str,
    pub(super) form: Form,
    pub(super) faults: Vec<InjectedFault>,
}

impl<'a> ApiRequest<'a> {
    pub(super) fn authenticate(state: &'a Shared, http: &'a SimRequest) -> Result<Self, ApiError> {
        let key = http
            .header("authorization")
            .and_then(|header| header.strip_prefix("Bearer "))
            .ok_or_else(|| ApiError::new(401, "You did not provide an API key."))?;
        if ![state.merchant.stripe_key, STRIPE_LIVE_KEY, STRIPE_OTHER_ACCOUNT_KEY].contains(&key) {
            return Err(ApiError::new(401, format!("Invalid API Key provided: {key:.8}****")));
        }

        // Stripe would use the account's default version, on which a client must not depend.
        if http.header("stripe-version").is_none() {
            return Err(ApiError::new(400, "The simulator requires the header Stripe-Version."));
        }

        Ok(Self {
            merchant: state.merchant,
            ledger: &state.ledger,
            http,
            key,
            form: Form::parse(http),
            faults: Vec::new(),
        })
    }

    /// Returns the ID of the key's account.
    pub(super) fn account(&self) -> &'static str {
        if self.key == STRIPE_OTHER_ACCOUNT_KEY {
            "acct_other"
        } else {
            self.merchant.stripe_account
        }
    }

    /// Rejects the parameters that the call's API version does not have.
    pub(super) fn check_version(&self) -> Result<(), ApiError> {
        // Versions begin with their date, so they sort as text.
        if self.http.header("stripe-version") < Some("2026-09-30") {
            return Ok(());
        }

        self.form.reject(|name| name == "payment_method_types")
    }

    pub(super) fn has_fault(&self, fault: &InjectedFault) -> bool {
        self.faults.contains(fault)
    }

    /// Opens a trade under a new ID with this prefix, and returns the ID.
    pub(super) fn open(&self, prefix: &str, amount_minor: i64, currency: &str) -> Result<String, ApiError> {
        if self.key != self.merchant.stripe_key {
            return Err(ApiError::new(
                403,
                "The simulator creates objects only for the test key of its own account.",
            ));
        }

        let id = objects::new_id(prefix);
        self.ledger.open(&id, amount_minor, &currency.to_uppercase());
        Ok(id)
    }

    /// Returns the trade number of a PaymentIntent.
    pub(super) fn intent(&self, id: &str) -> Result<String, ApiError> {
        let trade_no = trade_no_of(id);
        let has_intent = self
            .ledger
            .trade(&trade_no)
            .is_some_and(|trade| objects::has_intent(&trade));

        self.check_visible("payment_intent", id, id.starts_with("pi_") && has_intent)?;
        Ok(trade_no)
    }

    /// Returns the trade number of a session.
    pub(super) fn session(&self, id: &str) -> Result<String, ApiError> {
        let exists = self.ledger.trade(id).is_some_and(|trade| trade.stripe.is_session);

        self.check_visible("checkout.session", id, exists)?;
        Ok(id.to_owned())
    }

    /// Returns the numbers of all visible trades. Generated IDs ascend, so the newest comes first.
    pub(super) fn trade_numbers(&self) -> Vec<String> {
        let mut numbers: Vec<String> = self.ledger.entries().trades.keys().cloned().collect();

        numbers.retain(|no| self.key == self.merchant.stripe_key && is_stripe(no));
        numbers.sort_unstable_by(|a, b| b.cmp(a));
        numbers
    }

    /// Reads or changes a trade atomically.
    pub(super) fn with_trade<T>(
        &self,
        trade_no: &str,
        work: impl FnOnce(&mut TradeEntry) -> Result<T, ApiError>,
    ) -> Result<T, ApiError> {
        self.ledger
            .change(trade_no, work)
            .unwrap_or_else(|| Err(ApiError::new(500, "The trade is not in the ledger.")))
    }

    /// Renders a trade for a query, with the call's faults applied.
    pub(super) fn query(&self, trade_no: &str, render: fn(&str, &TradeEntry) -> Value) -> Result<Value, ApiError> {
        let mut trade = self.with_trade(trade_no, |trade| Ok(trade.clone()))?;
        let mut trade_no = trade_no.to_owned();
        let mut status = None;

        for fault in &self.faults {
            match fault {
                InjectedFault::StaleRead => trade.state = State::NotPaid,
                InjectedFault::UserPaying => {
                    trade.state = State::NotPaid;
                    trade.stripe.stage = StripeStage::Debit;
                }
                InjectedFault::WrongAmount => trade.amount_minor -= 1,
                InjectedFault::OtherTrade => trade_no.push_str("other"),
                InjectedFault::State(name) => status = Some(name.as_str()),
                _ => {}
            }
        }

        let mut object = render(&trade_no, &trade);
        if let Some(status) = status {
            object["status"] = status.into();
        }
        Ok(object)
    }

    /// Returns Stripe's 404 unless the object exists and the call uses the test key, to which all trades belong.
    fn check_visible(&self, kind: &str, id: &str, exists: bool) -> Result<(), ApiError> {
        let is_found = exists && !self.has_fault(&InjectedFault::NotExist);
        let hint = match self.key {
            key if is_found && key == self.merchant.stripe_key => return Ok(()),
            STRIPE_LIVE_KEY if is_found => {
                "; a similar object exists in test mode, but a live mode key was used to make this request."
            }
            _ => "",
        };

        Err(ApiError::new(404, format!("No such {kind}: '{id}'{hint}")).with("code", "resource_missing"))
    }
}

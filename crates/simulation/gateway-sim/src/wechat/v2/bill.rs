//! The download of a statement. The response is the file or an error in XML, and neither is signed.

use std::ops::ControlFlow;

use serde_json::json;
use time::Date;
use time::macros::format_description;

use super::caller::reply;
use super::fields::Fields;
use crate::message::Reply;
use crate::shared::Shared;
use crate::statement::{self, Unavailable};
use crate::{Gateway, injection};

// Values of `error_code`.
const SYSTEM_ERROR: &str = "20003";
const INVALID_PARAMETER: &str = "20001";
const NO_BILL: &str = "20002";

/// Returns the response to `/pay/downloadbill`. `None` closes the connection.
pub(super) async fn handle(state: &Shared, request: &Fields) -> Option<Reply> {
    let Ok(day) = Date::parse(request.get("bill_date"), format_description!("[year][month][day]")) else {
        return Some(error(INVALID_PARAMETER, "invalid bill_date"));
    };
    if !matches!(request.get("bill_type"), "" | "ALL") {
        return Some(error(INVALID_PARAMETER, "only the bill_type ALL is simulated"));
    }

    let faults = state.statement_faults(day);
    let planned_error = |_, code: &str| error(SYSTEM_ERROR, &code.replace("SYSTEM_ERROR", "SYSTEMERROR"));
    if let ControlFlow::Break(reply) = injection::before_statement(&state.ledger, &faults, planned_error).await {
        return reply;
    }

    let file = statement::file(state, Gateway::Wechat, day);
    Some(
        match file.and_then(|file| statement::pack(file, request.get("tar_type"))) {
            Ok(file) => Reply::file(file),
            Err(Unavailable::InvalidDay) => error(INVALID_PARAMETER, "invalid bill_date"),
            Err(Unavailable::Empty) => error(NO_BILL, "No Bill Exist"),
            Err(Unavailable::NotReady) => error(NO_BILL, "Bill Creating"),
            Err(Unavailable::Failed) => error(SYSTEM_ERROR, "CompressGZip Error"),
        },
    )
}

fn error(code: &str, message: &str) -> Reply {
    reply(&Fields::default().with(&json!({ "return_code": "FAIL", "return_msg": message, "error_code": code })))
}

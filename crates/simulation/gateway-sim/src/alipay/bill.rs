//! The request for a statement's download URL.

use std::ops::ControlFlow;

use serde_json::{Value, json};

use super::envelope::{BUSINESS_FAILED, SUCCESS, error_node, reply};
use super::form::Form;
use crate::message::{Reply, SimRequest};
use crate::shared::Shared;
use crate::statement::{self, Unavailable};
use crate::{Gateway, injection};

/// Returns the response to `alipay.data.dataservice.bill.downloadurl.query`. `None` closes the connection.
pub(super) async fn handle(state: &Shared, request: &SimRequest, form: &Form, content: &Value) -> Option<Reply> {
    let day = content["bill_date"].as_str().and_then(statement::parse_day);
    let Some(day) = day.filter(|_| content["bill_type"] == "trade") else {
        return Some(reply(
            state,
            form,
            &error_node(BUSINESS_FAILED, "isv.invalid_arguments"),
            &[],
        ));
    };

    let faults = state.statement_faults(day);
    let error = |code: &str| reply(state, form, &error_node(BUSINESS_FAILED, code), &faults);
    if let ControlFlow::Break(reply) = injection::before_statement(&state.ledger, &faults, |_, code| error(code)).await
    {
        return reply;
    }

    let token = match statement::file(state, Gateway::Alipay, day) {
        Ok(file) => state.downloads.offer(file),
        Err(Unavailable::InvalidDay) => return Some(error("isv.invalid_arguments")),
        // Alipay uses one code for both cases. Its documentation spells it `BILL_NOT_EXIST`.
        Err(Unavailable::Empty | Unavailable::NotReady) => return Some(error("isp.bill_not_exist")),
        Err(Unavailable::Failed) => return Some(error("isp.unknown_error")),
    };

    let origin = statement::download_origin(request, &faults);
    let url = format!("{origin}/alipay/downloadBillFile.resource?bizType=trade&fileType=csv.zip&token={token}");
    let node = json!({ "code": SUCCESS, "msg": "Success", "bill_download_url": url });
    Some(reply(state, form, &node, &faults))
}

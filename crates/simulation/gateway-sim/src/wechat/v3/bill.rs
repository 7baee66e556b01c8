//! The request for a statement's download URL and hash.

use std::ops::ControlFlow;

use data_encoding::HEXLOWER;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use serde_json::{Value, json};
use time::Date;

use super::signing::{signed, signed_error};
use crate::message::{Reply, SimRequest};
use crate::shared::Shared;
use crate::statement::{self, Unavailable};
use crate::{Gateway, InjectedFault, injection};

/// Returns the response to `/v3/bill/tradebill`. `None` closes the connection.
pub(super) async fn handle(state: &Shared, request: &SimRequest) -> Option<Reply> {
    let Some(day) = statement::parse_day(&request.parameter("bill_date")) else {
        return Some(signed_error(state, 400, "PARAM_ERROR", "bill_date", &[]));
    };
    if !matches!(request.parameter("bill_type").as_str(), "" | "ALL") {
        return Some(signed_error(
            state,
            400,
            "PARAM_ERROR",
            "only the bill_type ALL is simulated",
            &[],
        ));
    }

    let faults = state.statement_faults(day);
    let error = |status, code: &str| signed_error(state, status, code, "simulated", &faults);
    if let ControlFlow::Break(reply) = injection::before_statement(&state.ledger, &faults, error).await {
        return reply;
    }

    Some(match offer(state, request, day, &faults) {
        Ok(body) => signed(state, 200, Some(body), &faults),
        Err(Unavailable::InvalidDay) => error(400, "PARAM_ERROR"),
        Err(Unavailable::Empty) => error(400, "NO_STATEMENT_EXIST"),
        Err(Unavailable::NotReady) => error(400, "STATEMENT_CREATING"),
        Err(Unavailable::Failed) => error(500, "SYSTEM_ERROR"),
    })
}

fn offer(state: &Shared, request: &SimRequest, day: Date, faults: &[InjectedFault]) -> Result<Value, Unavailable> {
    let file = statement::file(state, Gateway::Wechat, day)?;
    let hashed = if faults.contains(&InjectedFault::WrongHash) {
        &file[1..]
    } else {
        &file[..]
    };
    let hash = digest(&SHA1_FOR_LEGACY_USE_ONLY, hashed);

    let token = state
        .downloads
        .offer(statement::pack(file, &request.parameter("tar_type"))?);
    let origin = statement::download_origin(request, faults);

    Ok(json!({
        "hash_type": "SHA1",
        "hash_value": HEXLOWER.encode(hash.as_ref()),
        "download_url": format!("{origin}/v3/billdownload/file?token={token}"),
    }))
}

//! Pagination of lists.

use serde_json::{Value, json};

use super::error::ApiError;
use super::request::ApiRequest;

const LIMIT_DEFAULT: usize = 10;
const LIMIT_MAX: i64 = 100;

/// Returns the page of `objects` that `limit` and `starting_after` select.
pub(super) fn page(request: &ApiRequest<'_>, mut objects: impl Iterator<Item = Value>) -> Result<Value, ApiError> {
    let limit = request
        .form
        .number("limit")?
        .and_then(|limit| usize::try_from(limit.min(LIMIT_MAX)).ok())
        .unwrap_or(LIMIT_DEFAULT);

    // `any` advances the iterator past the object with this ID.
    if let Some(id) = request.form.get("starting_after")
        && !objects.any(|object| object["id"] == id)
    {
        let error = ApiError::invalid("resource_missing", format!("No such object: '{id}'"));
        return Err(error.with("param", "starting_after"));
    }

    let data: Vec<Value> = objects.by_ref().take(limit).collect();
    let has_more = objects.next().is_some();

    Ok(json!({ "object": "list", "url": request.http.uri.path(), "data": data, "has_more": has_more }))
}

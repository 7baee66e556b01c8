//! Pagination of lists.

use std::cmp::{Ordering, Reverse};

use serde_json::{Value, json};

use super::error::ApiError;
use super::request::ApiRequest;

const LIMIT_DEFAULT: usize = 10;
const LIMIT_MAX: i64 = 100;

type Comparison = fn(Ordering) -> bool;

/// Object of a list. Its JSON is built only if it is on the page, because a statement reads many pages.
pub(super) struct Listed<F> {
    pub(super) id: String,
    /// Unix time of the creation.
    pub(super) created: i64,
    pub(super) render: F,
}

/// Returns the page that `created`, `limit` and `starting_after` select, newest first.
pub(super) fn page_by_time(
    request: &ApiRequest<'_>,
    mut objects: Vec<Listed<impl FnOnce() -> Value>>,
) -> Result<Value, ApiError> {
    let bounds: [(_, Comparison); 5] = [
        ("created", Ordering::is_eq),
        ("created[gt]", Ordering::is_gt),
        ("created[gte]", Ordering::is_ge),
        ("created[lt]", Ordering::is_lt),
        ("created[lte]", Ordering::is_le),
    ];
    for (name, is_within) in bounds {
        if let Some(bound) = request.form.number(name)? {
            objects.retain(|object| is_within(object.created.cmp(&bound)));
        }
    }
    objects.sort_by_key(|object| Reverse(object.created));

    select(
        request,
        objects.into_iter(),
        |object, id| object.id == id,
        |object| (object.render)(),
    )
}

/// Returns the page of `objects` that `limit` and `starting_after` select.
pub(super) fn page(request: &ApiRequest<'_>, objects: impl Iterator<Item = Value>) -> Result<Value, ApiError> {
    select(request, objects, |object, id| object["id"] == id, |object| object)
}

fn select<T>(
    request: &ApiRequest<'_>,
    mut objects: impl Iterator<Item = T>,
    has_id: fn(&T, &str) -> bool,
    render: fn(T) -> Value,
) -> Result<Value, ApiError> {
    let limit = request
        .form
        .number("limit")?
        .and_then(|limit| usize::try_from(limit.min(LIMIT_MAX)).ok())
        .unwrap_or(LIMIT_DEFAULT);

    // `any` advances the iterator past the object with this ID.
    if let Some(id) = request.form.get("starting_after")
        && !objects.any(|object| has_id(&object, id))
    {
        let error = ApiError::invalid("resource_missing", format!("No such object: '{id}'"));
        return Err(error.with("param", "starting_after"));
    }

    let data: Vec<Value> = objects.by_ref().take(limit).map(render).collect();
    let has_more = objects.next().is_some();

    Ok(json!({ "object": "list", "url": request.http.uri.path(), "data": data, "has_more": has_more }))
}

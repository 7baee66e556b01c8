//! The effect of pauses on the orders of a list.

use database::Client;
use postgres_from_row::FromRow;
use store::StoreError;
use store::orders::order_list::ListedOrder;
use store::sql::array_of;
use time::OffsetDateTime;

/// Deadline of a listed order, as workers apply it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, FromRow)]
pub struct DeadlineState {
    /// Deadline in effect, which a view may be unable to show.
    pub deadline: Option<OffsetDateTime>,
    /// True if the current pause has stopped the order's time to pay.
    pub is_paused: bool,
}

/// Returns the state of each order's deadline, in the same sequence.
pub async fn deadline_states(client: &Client, orders: &[ListedOrder]) -> Result<Vec<DeadlineState>, StoreError> {
    let find = "select d.deadline,
                       (listed.status = 'pending'
                        and d.deadline > (select begun_at from pauses where ended_at is null)
                        and not overdue_is_close_requested(listed.id)) is true as is_paused
                from unnest($1::text[], $2::text[], $3::timestamptz[])
                         with ordinality as listed (id, status, stated, place),
                     overdue_deadline(listed.id, listed.stated) d
                order by listed.place";

    let ids = array_of(orders, |order| order.id.as_str());
    let statuses = array_of(orders, |order| order.status.as_deref());
    let deadlines = array_of(orders, |order| order.deadline);
    Ok(client.query_as(find, &[&ids, &statuses, &deadlines]).await?)
}

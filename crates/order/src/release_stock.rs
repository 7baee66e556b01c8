/// Common table expressions (SQL) that release the reserved stock of orders: as sold if the order was paid, otherwise
/// as available again. The caller puts an expression `settled` with the columns `id` and `status` before this text, and
/// one more expression after it, because the text ends with a comma.
/// Every statement that closes, pays or cancels an order includes this text.
///
/// The statement must read the expression `unwritten` in order to fail if a trigger skips a row. If `inventory` is a
/// view, an earlier statement must lock its rows, so that an `instead of` trigger gets their current values.
pub const RELEASE_STOCK: &str = include_str!("release_stock.sql");

/// Part of an SQL statement that releases the reserved stock of orders: as sold if the order was paid, otherwise as
/// available again. It follows a common table expression `settled` with the columns `id` and `status`, and ends with a
/// comma. The worker's statements have the same text, so that an order service releases stock in the same way.
pub const RELEASE_STOCK: &str = include_str!("release_stock.sql");

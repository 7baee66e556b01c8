/// Operator on whose behalf an order is changed by hand.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operator {
    /// Role of the operator, such as `merchant`, `customer` or `support`.
    pub kind: String,
    /// Name of the operator.
    pub name: String,
}

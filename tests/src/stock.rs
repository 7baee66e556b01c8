/// Stock levels of one SKU. An expected value reads `Stock::available(9).reserved(1)`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stock {
    /// Units that can be ordered.
    pub available: i64,
    /// Units in pending orders.
    pub reserved: i64,
}

impl Stock {
    /// Returns levels with this many available units, and none reserved.
    #[must_use]
    pub const fn available(available: i64) -> Self {
        Self { available, reserved: 0 }
    }

    /// Sets the number of reserved units.
    #[must_use]
    pub const fn reserved(self, reserved: i64) -> Self {
        Self { reserved, ..self }
    }
}

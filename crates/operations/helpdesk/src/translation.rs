//! The macro that declares all texts in English and Chinese, for this crate and the console.

/// Declares the type `Texts`, with a method per entry that returns its text in the language given to `Texts::of`.
///
/// ```
/// use overdue_helpdesk::{Language, texts};
///
/// texts! {
///     home: "Home", "首页";
///     // Values have names, so that each language can put them in its own order.
///     paid(amount, gateway): "Paid {amount} at {gateway}", "通过{gateway}付款 {amount}";
///     // The first parameter selects a row, as in a `match`. A row can derive further values.
///     orders(ids: &[&str]) {
///         [] => "No orders", "没有订单";
///         _ => "Orders: {list}", "订单：{list}", list = ids.join(", ");
///     }
///     // With a return type, the rows are expressions and are not formatted.
///     call(code: &str) -> &str {
///         "query" => "query", "查单";
///         _ => code, code;
///     }
/// }
///
/// let texts = Texts::of(Language::Chinese);
/// assert_eq!(texts.paid("5 CNY", "支付宝"), "通过支付宝付款 5 CNY");
/// assert_eq!([texts.home(), texts.call("query"), &texts.orders(&["a", "b"])], ["首页", "查单", "订单：a, b"]);
/// ```
///
/// A translation that is missing, empty or still an English phrase does not compile:
///
/// ```compile_fail,E0080
/// overdue_helpdesk::texts! { search: "Find an order", "Find an order"; }
/// ```
///
/// Nor does one that drops a value of an entry without rows:
///
/// ```compile_fail
/// overdue_helpdesk::texts! { order(id): "Order {id}", "订单"; }
/// ```
#[macro_export]
macro_rules! texts {
    ($(
        $(#[$attribute:meta])*
        $name:ident $(($($parameters:tt)*))?
        $(: $english:literal, $chinese:literal $(, $derived:ident = $value:expr)*;)?
        $($(-> $type:ty)? { $($rows:tt)* })?
    )*) => {
        /// The texts of this module in one language.
        #[derive(Clone, Copy)]
        pub(crate) struct Texts($crate::Language);

        #[allow(clippy::wrong_self_convention, reason = "the methods are named after texts")]
        impl Texts {
            /// Returns the texts in a language.
            pub(crate) const fn of(language: $crate::Language) -> Self {
                Self(language)
            }

            $($crate::texts! {
                @method $(#[$attribute])* $name $(($($parameters)*))?
                $(: $english, $chinese $(, $derived = $value)*)?
                $($(-> $type)? { $($rows)* })?
            })*
        }
    };

    (@method $(#[$attribute:meta])* $name:ident: $english:literal, $chinese:literal) => {
        $(#[$attribute])*
        pub(crate) fn $name(self) -> &'static str {
            $crate::texts!(@check $english, $chinese);
            $crate::texts!(@select self.0, $english, $chinese)
        }
    };

    (
        @method $(#[$attribute:meta])* $name:ident($($parameter:ident),+):
        $english:literal, $chinese:literal $(, $derived:ident = $value:expr)*
    ) => {
        $(#[$attribute])*
        pub(crate) fn $name(self, $($parameter: impl std::fmt::Display),+) -> String {
            $crate::texts!(@check $english, $chinese);
            $(let $derived = $value;)*

            // `format!` rejects a named argument that its text does not use.
            $crate::texts!(
                @select self.0,
                format!($english, $($parameter = $parameter),+),
                format!($chinese, $($parameter = $parameter),+)
            )
        }
    };

    (
        @method $(#[$attribute:meta])* $name:ident($key:ident: $key_type:ty $(, $parameter:ident $(: $type:ty)?)*) {$(
            $pattern:pat $(if $guard:expr)? => $english:literal, $chinese:literal $(, $derived:ident = $value:expr)*;
        )+}
    ) => {
        $(#[$attribute])*
        pub(crate) fn $name(self, $key: $key_type $(, $parameter: $crate::texts!(@type $($type)?))*) -> String {
            match $key {$(
                $pattern $(if $guard)? => {
                    $crate::texts!(@check $english, $chinese);
                    $(let $derived = $value;)*
                    $crate::texts!(@select self.0, format!($english), format!($chinese))
                }
            )+}
        }
    };

    (
        @method $(#[$attribute:meta])* $name:ident($key:ident: $key_type:ty $(, $parameter:ident: $type:ty)*)
        -> $result:ty {$($pattern:pat $(if $guard:expr)? => $english:expr, $chinese:expr;)+}
    ) => {
        $(#[$attribute])*
        pub(crate) fn $name(self, $key: $key_type $(, $parameter: $type)*) -> $result {
            match $key {$(
                $pattern $(if $guard)? => {
                    $crate::texts!(@check $english, $chinese);
                    $crate::texts!(@select self.0, $english, $chinese)
                }
            )+}
        }
    };

    (@select $language:expr, $english:expr, $chinese:expr) => {
        match $language {
            $crate::Language::English => $english,
            $crate::Language::Chinese => $chinese,
        }
    };

    (@check $english:literal, $chinese:literal) => {
        const _: () = assert!($crate::is_translated($english, $chinese), "{}", concat!("not translated: ", $english));
    };
    (@check $english:expr, $chinese:expr) => {};

    (@type) => { impl std::fmt::Display };
    (@type $type:ty) => { $type };
}

/// Returns true if the second text has Chinese characters, or if the first is at most one term, such as `p50`, that the
/// second repeats.
#[doc(hidden)]
#[must_use]
pub const fn is_translated(english: &str, chinese: &str) -> bool {
    let mut rest = english.as_bytes();
    while let [first, others @ ..] = rest
        && *first != b' '
    {
        rest = others;
    }

    !chinese.is_ascii() || (rest.is_empty() && english.eq_ignore_ascii_case(chinese))
}

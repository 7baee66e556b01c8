/// Defines a struct of metrics. Each line of the first table is a counter or gauge: its field has the name of the
/// metric, and the help text documents both. Metrics that need more than a default value follow under `others`; they
/// are registered by hand.
macro_rules! metrics_table {
    (
        $(#[$attribute:meta])*
        $visibility:vis struct $metrics:ident {
            $($field_visibility:vis $field:ident: $kind:ident = $help:literal,)*
        }
        others {
            $($(#[$other_attribute:meta])* $other_visibility:vis $other:ident: $other_kind:ty = $value:expr,)*
        }
    ) => {
        $(#[$attribute])*
        #[derive(Debug, Clone)]
        $visibility struct $metrics {
            $(#[doc = $help] $field_visibility $field: $kind,)*
            $($(#[$other_attribute])* $other_visibility $other: $other_kind,)*
        }

        impl Default for $metrics {
            fn default() -> Self {
                Self { $($field: $kind::default(),)* $($other: $value,)* }
            }
        }

        impl $metrics {
            fn register_table(&self, registry: &mut Registry) {
                $(registry.register(stringify!($field), $help, self.$field.clone());)*
            }
        }
    };
}

pub(super) use metrics_table;

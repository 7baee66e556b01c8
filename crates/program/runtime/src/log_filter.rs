//! Parser of the log filter (`--log`, `OVERDUE_LOG`). It also accepts the level names of other programs, and aliases of
//! modules.

use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::{Directive, LevelFilter};

/// Level names of other programs, each with its equivalent in `tracing`.
const LEVELS: [(&str, &str); 6] = [
    ("warning", "warn"),
    ("err", "error"),
    ("critical", "error"),
    ("information", "info"),
    ("verbose", "debug"),
    ("none", "off"),
];

/// Module aliases that existing filters may contain, each with the real module path. They apply in this order, so that
/// a module is renamed after its parent.
const MODULES: &[(&str, &str)] = &[
    ("overdue::commands::book", "overdue::commands::shop_service"),
    ("overdue::gateways", "overdue_payment::config"),
    ("overdue::ownership", "overdue_doctor::ownership"),
    ("overdue::renewed_gateway", "overdue_payment::renewed_gateway"),
    ("overdue::run::books", "overdue::run::stores"),
    ("overdue_book", "overdue_store"),
    (
        "overdue_store::orders::order_book",
        "overdue_store::orders::order_store",
    ),
    ("overdue_store::orders::load_apart", "overdue_store::orders::sync_apart"),
    ("overdue_mysql", "overdue_connector_mysql"),
    ("overdue_postgres", "overdue_connector_postgres"),
    ("overdue_sql_connector", "overdue_connector_sql"),
    ("overdue_payment::wechat::client", "overdue_payment::wechat::v3::client"),
    ("overdue_relay::outbox::refused", "overdue_relay::outbox::retry"),
    ("overdue_remote::remote_book", "overdue_remote::remote_store"),
    ("overdue_watch::watching_book", "overdue_watch::watching_store"),
    ("overdue_worker::settle", "overdue_worker::resolve"),
    ("overdue_worker::resolve::settler", "overdue_worker::resolve::resolver"),
    (
        "overdue_worker::resolve::shared_book",
        "overdue_worker::resolve::shared_store",
    ),
    ("overdue::installed", "overdue_settings::installed"),
    ("overdue::order_location", "overdue_runtime::order_location"),
    ("overdue::run", "overdue_runtime::run"),
    ("overdue::telemetry", "overdue_runtime::telemetry"),
    ("overdue_deadlines", "overdue_order_actions"),
    ("overdue_payment", "overdue_gateway_clients"),
    ("overdue_remote", "overdue_shop_orders"),
    ("overdue_watch", "overdue_dry_run"),
    ("overdue_webhook::hook", "overdue_hook_client"),
];

/// Returns the filter, and the parts of the text that are ignored because they are invalid.
///
/// A bare word that is not a level, such as `rustls`, may be a module or a mistyped level. It counts as a module only
/// if the text also has a level or the word begins with `overdue`. Otherwise it is ignored, because a filter for one
/// module alone would silence all others.
pub(crate) fn log_filter(text: &str) -> (EnvFilter, Vec<String>) {
    let parts: Vec<&str> = text
        .split([',', ';'])
        .map(str::trim)
        .filter(|part| !part.is_empty())
        .map(resolve_level_alias)
        .collect();

    let mut directives = Vec::new();
    let mut bare_words = Vec::new();
    let mut ignored = Vec::new();
    for &part in &parts {
        match resolve_module_alias(part).parse::<Directive>() {
            Ok(directive) if is_unambiguous(part) => directives.push(directive),
            Ok(directive) if is_module_path(part) => bare_words.push((part, directive)),
            _ => ignored.push(part.to_owned()),
        }
    }

    if parts.iter().any(|part| is_level(part)) {
        directives.extend(bare_words.into_iter().map(|(_, directive)| directive));
    } else {
        ignored.extend(bare_words.into_iter().map(|(word, _)| word.to_owned()));
    }

    if directives.is_empty() {
        directives.push(tracing::Level::INFO.into());
    }

    // Of two directives for one module the later one counts, so those that the text only implies come first.
    let filter = implied_directives(&parts, &ignored)
        .into_iter()
        .chain(directives)
        .fold(EnvFilter::new("off"), EnvFilter::add_directive);
    (filter, ignored)
}

fn resolve_level_alias(part: &str) -> &str {
    LEVELS
        .iter()
        .find(|(alias, _)| alias.eq_ignore_ascii_case(part))
        .map_or(part, |(_, level)| level)
}

/// Replaces an alias at the start of a directive with the name of its module.
fn resolve_module_alias(directive: &str) -> String {
    let mut directive = directive.to_owned();

    for (alias, module) in MODULES {
        if let Some(rest) = directive.strip_prefix(alias)
            && (rest.is_empty() || rest.starts_with([':', '[', '=']))
        {
            directive = format!("{module}{rest}");
        }
    }

    directive
}

/// Returns directives for the modules that have moved out of a part's target: `overdue_webhook=debug` also selects the
/// client of hooks. Those of shorter targets come first.
fn implied_directives(parts: &[&str], ignored: &[String]) -> Vec<Directive> {
    let mut targets: Vec<(&str, &str)> = parts
        .iter()
        .filter(|part| part.starts_with("overdue") && !ignored.iter().any(|other| other == *part))
        .map(|part| part.split_at(part.find(['[', '=']).unwrap_or(part.len())))
        .collect();
    targets.sort_by_key(|(target, _)| target.len());

    let mut directives = Vec::new();
    for (target, rest) in targets {
        let selected = resolve_module_alias(target);

        for (alias, _) in MODULES.iter().filter(|(alias, _)| alias.starts_with(target)) {
            let module = resolve_module_alias(alias);
            if !module.starts_with(&selected) {
                directives.extend(format!("{module}{rest}").parse::<Directive>());
            }
        }
    }
    directives
}

/// Returns true if a part of the filter cannot be a mistyped level.
fn is_unambiguous(part: &str) -> bool {
    let is_own_module = part.starts_with("overdue") && is_module_path(part);

    is_level(part) || part.contains(['=', '[']) || is_own_module
}

fn is_level(part: &str) -> bool {
    part.parse::<LevelFilter>().is_ok()
}

fn is_module_path(part: &str) -> bool {
    part.replace("::", "").chars().all(|c| c.is_alphanumeric() || c == '_')
}

#[cfg(test)]
mod tests {
    use std::path::{Path, PathBuf};

    use tracing_subscriber::layer::SubscriberExt as _;

    use super::*;

    #[test]
    fn invalid_parts_of_a_filter_silence_nothing() {
        let parse = |text: &str| {
            let (filter, ignored) = log_filter(text);
            let mut parts: Vec<String> = filter.to_string().split(',').map(str::to_owned).collect();
            parts.sort();
            (parts.join(","), ignored.join(" "))
        };

        for (text, filter, ignored) in [
            ("info", "info", ""),
            ("WARNING", "warn", ""),
            ("off", "off", ""),
            ("info, overdue_worker=debug", "info,overdue_worker=debug", ""),
            ("debug;info", "info", ""),
            ("chatty", "info", "chatty"),
            ("info,rustls", "info,rustls=trace", ""),
            ("overdue_worker:debug", "info", "overdue_worker:debug"),
            ("overdue_worker", "off,overdue_worker=trace", ""),
        ] {
            assert_eq!(parse(text), (filter.to_owned(), ignored.to_owned()), "{text}");
        }
    }

    #[test]
    fn module_aliases_select_the_same_lines() {
        for (alias, module) in [
            ("overdue_book", "overdue_store"),
            ("warn, overdue_book=debug", "warn,overdue_store=debug"),
            ("overdue_book[call{id=7}]=debug", "overdue_store[call{id=7}]=debug"),
            (
                "overdue_book::orders::order_book::page=off",
                "overdue_store::orders::order_store::page=off",
            ),
            (
                "overdue_worker::settle::plan=debug",
                "overdue_worker::resolve::plan=debug",
            ),
            (
                "overdue_worker::settle::settler=debug",
                "overdue_worker::resolve::resolver=debug",
            ),
            (
                "overdue_worker::settle::shared_book",
                "overdue_worker::resolve::shared_store",
            ),
            ("overdue_remote::remote_book=info", "overdue_remote::remote_store=info"),
            (
                "overdue_watch::watching_book=info",
                "overdue_watch::watching_store=info",
            ),
            ("overdue_mysql=debug", "overdue_connector_mysql=debug"),
            (
                "overdue_postgres::session=off",
                "overdue_connector_postgres::session=off",
            ),
            ("overdue_sql_connector", "overdue_connector_sql"),
            ("overdue::ownership=off", "overdue_doctor::ownership=off"),
            ("overdue::renewed_gateway=off", "overdue_payment::renewed_gateway=off"),
            ("overdue_relay::outbox::refused=off", "overdue_relay::outbox::retry=off"),
            ("overdue::run::books=info", "overdue::run::stores=info"),
        ] {
            let (filter, ignored) = log_filter(alias);
            assert_eq!(
                (filter.to_string(), ignored),
                (log_filter(module).0.to_string(), Vec::new()),
                "{alias}"
            );
        }

        for other in ["overdue_bookings=info", "overdue_store::orders::postgres::settle=info"] {
            assert_eq!(resolve_module_alias(other), other);
        }
    }

    /// Returns true if the filter selects a line of a module at the level `debug`.
    macro_rules! selects {
        ($text:expr, $module:literal) => {{
            let subscriber = tracing_subscriber::registry().with(log_filter($text).0);
            tracing::subscriber::with_default(subscriber, || tracing::enabled!(target: $module, tracing::Level::DEBUG))
        }};
    }

    #[test]
    fn released_targets_select_the_modules_that_have_moved() {
        assert!(selects!("overdue_watch=debug", "overdue_dry_run::follower"));
        assert!(selects!("overdue_remote::search", "overdue_shop_orders::search"));
        assert!(selects!("overdue::gateways=debug", "overdue_gateway_clients::config"));
        assert!(selects!("overdue::run::roles=debug", "overdue_runtime::run::roles"));

        // The target contained the module, or began like it.
        assert!(selects!("info,overdue_webhook=debug", "overdue_hook_client::keys"));
        assert!(selects!("info,overdue_pay=debug", "overdue_gateway_clients::alipay"));
        assert!(selects!("overdue=debug", "overdue_runtime::run"));
        assert!(selects!("overdue::=debug", "overdue_runtime::run"));
        assert!(!selects!("debug,overdue_webhook=off", "overdue_hook_client::keys"));

        // The longest target decides, wherever it stands.
        assert!(!selects!("overdue::run=warn,overdue::=debug", "overdue_runtime::run"));
        assert!(!selects!("overdue_webhook=warn,overdue_w=debug", "overdue_hook_client"));
    }

    #[test]
    fn every_alias_leads_to_a_module() {
        let crates = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
        let groups = crates.read_dir().unwrap().map(|entry| entry.unwrap().path());
        let folders: Vec<_> = groups.chain([crates.to_owned()]).collect();

        for (alias, _) in MODULES {
            let module = resolve_module_alias(alias);
            let (name, inner) = module.split_once("::").unwrap_or((&module, ""));
            let name = name.trim_start_matches("overdue_").replace('_', "-");
            let source = Path::new(&name).join("src").join(inner.replace("::", "/"));

            let exists = |path: PathBuf| path.is_dir() || path.with_extension("rs").is_file();
            assert!(folders.iter().any(|folder| exists(folder.join(&source))), "{module}");
        }
    }
}

//! Relative URLs ("references") for all links of the console. A proxy may serve the console at another path, such as
//! `/tools/overdue/console`, which this process never sees, so absolute links would break.

/// Path of the console in this process.
const ROOT: &str = "/console";

/// Returns the reference from the requested path to `/console/`. It is empty or ends with a slash.
pub(crate) fn to_root(requested: &str) -> String {
    match requested.strip_prefix(ROOT).and_then(|rest| rest.strip_prefix('/')) {
        Some(rest) => "../".repeat(rest.matches('/').count()),
        // The requested path is `/console` without a final slash, so the browser resolves references against `/`.
        None => "console/".to_owned(),
    }
}

/// Returns the reference from the requested path to a path of the console, which may have a query.
pub(crate) fn relative(requested: &str, path: &str) -> String {
    let rest = path.strip_prefix(ROOT).unwrap_or(path);
    let reference = to_root(requested) + rest.strip_prefix('/').unwrap_or(rest);

    // Without `./`, an empty reference or a query alone would lead to the requested page, and `//host` or `scheme:` to
    // another site.
    let first_segment = reference.split(['/', '?']).next().unwrap_or_default();
    if first_segment.is_empty() || first_segment.contains(':') {
        format!("./{reference}")
    } else {
        reference
    }
}

/// Returns true if a redirect to `path` stays within the console.
pub(crate) fn is_console_path(path: &str) -> bool {
    let is_below = path == "/console" || ["/console/", "/console?"].iter().any(|prefix| path.starts_with(prefix));
    is_below && path.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\')
}

#[cfg(test)]
mod tests {
    use url::Url;

    use super::*;

    #[test]
    fn relative_links_work_under_any_prefix() {
        let paths = [
            "/console/",
            "/console/lanes",
            "/console/orders/a.b%3Ac",
            "/console/orders?id=..",
            "/console/?every=5",
        ];

        for base_url in [
            "http://127.0.0.1:8080",
            "https://tools.example/overdue",
            "https://tools.example/a/b",
        ] {
            for from in [
                "/console",
                "/console/",
                "/console/lanes",
                "/console/orders/A%2F1",
                "/console/act/parked-drop",
            ] {
                let page: Url = format!("{base_url}{from}").parse().unwrap();
                for to in paths {
                    let reference = relative(from, to);
                    assert_eq!(
                        page.join(&reference).unwrap().as_str(),
                        format!("{base_url}{to}"),
                        "{from} {reference}"
                    );
                }

                let start = page.join(&relative(from, "/console")).unwrap();
                assert_eq!(start.as_str(), format!("{base_url}/console/"));
            }
        }
    }

    #[test]
    fn relative_links_work_if_a_proxy_renames_the_root() {
        let page: Url = "https://tools.example/ops/lanes".parse().unwrap();
        assert_eq!(
            page.join(&relative("/console/lanes", "/console")).unwrap().path(),
            "/ops/"
        );
    }

    #[test]
    fn no_path_leads_to_another_site() {
        let page: Url = "https://tools.example/console/language".parse().unwrap();
        for to in [
            "/console/https://evil.example",
            "/console/javascript:x",
            "/console///evil.example",
            "/console//a",
        ] {
            let reference = relative("/console/language", to);
            assert_eq!(
                page.join(&reference).unwrap().as_str(),
                format!("https://tools.example{to}"),
                "{reference}"
            );
        }
    }
}

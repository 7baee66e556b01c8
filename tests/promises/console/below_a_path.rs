//! The console behind a proxy, at `https://tools.example/overdue/console`.

use std::collections::{HashSet, VecDeque};
use std::time::Duration;

use console::Action;
use order::OrderId;
use reqwest::{Method, Response, StatusCode};
use shop::NewOrder;
use tests::World;
use url::{Position, Url};

use super::stage::{OPERATOR, TestConsole, User, VIEWER, park_messages, redirect_path, status_of, with_form};

const PUBLIC_URL: &str = "https://tools.example/overdue";

/// Simulates a browser behind a reverse proxy, which either keeps or strips the path prefix `/overdue`.
struct ProxiedBrowser<'a> {
    console: &'a TestConsole,
    keeps_prefix: bool,
}

impl ProxiedBrowser<'_> {
    async fn send(&self, method: Method, url: &Url, user: User) -> Response {
        assert!(
            url.as_str().starts_with(&format!("{PUBLIC_URL}/console")),
            "{url} is not below the path"
        );

        let path = &url[Position::BeforePath..Position::AfterQuery];
        let path = if self.keeps_prefix {
            path
        } else {
            path.strip_prefix("/overdue").unwrap()
        };

        let mut request = self.console.request(method, path, user);
        if self.keeps_prefix {
            request = request.header("x-forwarded-prefix", "/overdue");
        }

        with_form(request, &[]).send().await.unwrap()
    }

    /// Follows every link and form reachable from `start`, and returns the number of distinct URLs.
    async fn crawl(&self, start: &str) -> usize {
        let start: Url = format!("{PUBLIC_URL}{start}").parse().unwrap();
        let mut seen = HashSet::new();
        let mut queue = VecDeque::from([(Method::GET, start)]);

        while let Some((method, url)) = queue.pop_front() {
            // URLs that differ only in query values count as one page.
            let names: Vec<String> = url.query_pairs().map(|(name, _)| name.into_owned()).collect();
            if !seen.insert((method.clone(), url.path().to_owned(), names)) {
                continue;
            }

            // Forms are posted as the viewer, so that the crawl changes nothing.
            let user = if method == Method::POST { VIEWER } else { OPERATOR };
            let response = self.send(method.clone(), &url, user).await;
            if response.status().is_redirection() {
                queue.push_back((Method::GET, redirect_target(url, &response)));
                continue;
            }

            let status = response.status();
            let is_page = response.headers()["content-type"] == "text/html; charset=utf-8";
            let page = response.text().await.unwrap();
            match method {
                Method::POST => {
                    let slug = url.path().rsplit('/').next().unwrap();
                    let is_action = slug == "confirm" || Action::ALL.iter().any(|action| action.slug() == slug);
                    assert!(is_action && status == StatusCode::FORBIDDEN, "{url}: {status}");
                }
                // An unknown order has an error status, but its page comes from the console.
                _ => assert!(
                    status.is_success() || page.contains("No data about"),
                    "{url}: {status} {page}"
                ),
            }

            if is_page {
                queue.extend(references(&page).map(|(method, to)| (method, url.join(&to).unwrap())));
            }
        }

        seen.len()
    }
}

/// Resolves the `Location` header against the URL that the browser requested.
fn redirect_target(requested: Url, response: &Response) -> Url {
    let location = response.headers()["location"].to_str().unwrap();
    requested.join(location).unwrap()
}

/// Returns the method and unresolved URL of each link, asset and form in a page.
fn references(page: &str) -> impl Iterator<Item = (Method, String)> {
    let mut references = Vec::new();

    for fragment in page.split('<') {
        let tag = fragment.split('>').next().unwrap_or_default();
        let is_post = tag.contains(" method=\"post\"") || tag.contains(" formaction=");
        let method = if is_post { Method::POST } else { Method::GET };

        for name in ["href", "src", "action", "formaction", "hx-get"] {
            if let Some(url) = attribute(tag, name)
                && !url.starts_with('#')
            {
                references.push((method.clone(), url));
            }
        }
    }

    references.into_iter()
}

fn attribute(tag: &str, name: &str) -> Option<String> {
    let (_, rest) = tag.split_once(&format!(" {name}=\""))?;
    let value = rest.split('"').next()?;
    Some(value.replace("&#38;", "&").replace("&amp;", "&"))
}

#[tokio::test(flavor = "multi_thread")]
async fn links_forms_and_assets_work_below_a_path_prefix() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let console = TestConsole::start_console_only(&world).await;

    // Give every page content, so that all kinds of links and forms appear.
    for id in ["A-1", "SO/2024/001"] {
        let order = NewOrder {
            id: OrderId::new(id).unwrap(),
            ..world.new_order(&[("tea", 1)], Duration::from_secs(3600))
        };
        world.create(&order).await.unwrap();
    }
    park_messages(&world, 1, "p").await;
    let refund_and_timer = "
        insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency,
                             reason, state, problem)
        values ('overdue-1', 'SO/2024/001', 'wechat', 'o', 't', 1, 'CNY', 'late', 'needs_person', 'given up');
        select overdue_arm('receipt', 'A-1', now() + interval '1 hour')";
    world.execute(refund_and_timer).await;
    console
        .perform("endpoint-stop", &[("name", "shop"), ("note", "it floods us")])
        .await;

    for keeps_prefix in [false, true] {
        let browser = ProxiedBrowser {
            console: &console,
            keeps_prefix,
        };
        for start in ["/console", "/console/"] {
            let url_count = browser.crawl(start).await;
            assert!(url_count > 60, "{url_count} addresses from {start}");
        }

        // The language cookie has no `Path`, so the browser limits it to the console's prefix.
        let language_url: Url = format!("{PUBLIC_URL}/console/language?to=zh&back=%2Fconsole%2Forders")
            .parse()
            .unwrap();
        let response = browser.send(Method::GET, &language_url, OPERATOR).await;
        let cookie = response.headers()["set-cookie"].to_str().unwrap();
        assert!(cookie.starts_with("overdue_language=zh;"), "{cookie}");
        assert!(!cookie.contains("Path"), "{cookie}");
        let target = redirect_target(language_url, &response);
        assert_eq!(target.path(), "/overdue/console/orders");

        // The error page of an action has only relative links.
        let action_url: Url = format!("{PUBLIC_URL}/console/act/parked-requeue").parse().unwrap();
        let response = browser.send(Method::POST, &action_url, OPERATOR).await;
        assert!(references(&response.text().await.unwrap()).all(|(_, to)| !to.starts_with('/')));
    }

    // An order ID with slashes stays out of the path, because some proxies decode `%2F`.
    let response = console.get("/console/orders?id=SO%2F2024%2F001").send().await.unwrap();
    let page = console.page(&redirect_path(&response)).await;
    assert!(page.contains("order created"), "{page}");
    assert!(!redirect_path(&response).contains("/SO"), "{page}");

    console.stop().await;
    world.close().await;
}

/// The proxy may strip the header from client requests only for `/console`, so it could be forged at other paths.
#[tokio::test(flavor = "multi_thread")]
async fn user_header_is_trusted_only_at_the_unprefixed_path() {
    let world = World::new().await;
    let trusted = [("OVERDUE_CONSOLE_TRUST_HEADER", "X-Forwarded-User=127.0.0.1")];
    let console = TestConsole::start_with(&world, &["run", "--only", "console"], &trusted).await;
    let status = async |path: &str| status_of(console.get_anonymously(path).header("x-forwarded-user", "alice")).await;

    assert_eq!(status("/console").await, StatusCode::OK);
    assert_eq!(status("/x/console").await, StatusCode::UNAUTHORIZED);
    assert_eq!(
        console.get("/x/console").send().await.unwrap().status(),
        StatusCode::OK,
        "a password works at any path"
    );
    assert_eq!(status("/x/consoles").await, StatusCode::NOT_FOUND);

    console.stop().await;
    world.close().await;
}

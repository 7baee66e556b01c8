//! The console behind a proxy, at `https://tools.example/overdue/console`.

use std::collections::{HashSet, VecDeque};
use std::time::Duration;

use console::Action;
use order::OrderId;
use reqwest::{Method, Response, StatusCode};
use shop::NewOrder;
use tests::World;
use url::{Position, Url};

use super::stage::{ACTS, LOOKS, Stage, park, redirect, with_form};

const OUTSIDE: &str = "https://tools.example/overdue";

/// A browser, and a proxy that keeps the prefix of the path or removes it.
struct Outside<'a> {
    stage: &'a Stage,
    keeps_prefix: bool,
}

impl Outside<'_> {
    async fn send(&self, method: Method, url: &Url, (name, password): (&str, &str)) -> Response {
        assert!(
            url.as_str().starts_with(&format!("{OUTSIDE}/console")),
            "{url} is not below the path"
        );
        let path = &url[Position::BeforePath..Position::AfterQuery];
        let path = if self.keeps_prefix {
            path
        } else {
            path.strip_prefix("/overdue").unwrap()
        };
        let mut request = self.stage.client.request(method, format!("{}{path}", self.stage.base));
        if self.keeps_prefix {
            request = request.header("x-forwarded-prefix", "/overdue");
        }
        with_form(request.basic_auth(name, Some(password)), &[])
            .send()
            .await
            .unwrap()
    }

    /// Follows every link and form from this page on, and returns how many addresses there were.
    async fn walk(&self, start: &str) -> usize {
        let start: Url = format!("{OUTSIDE}{start}").parse().unwrap();
        let (mut seen, mut ahead) = (HashSet::new(), VecDeque::from([(Method::GET, start)]));
        while let Some((method, url)) = ahead.pop_front() {
            // Values make no other page, but for the reason of parked messages and the like.
            let names: Vec<String> = url.query_pairs().map(|(name, _)| name.into_owned()).collect();
            if !seen.insert((method.clone(), url.path().to_owned(), names)) {
                continue;
            }
            // Nothing is to change while we look around: who may only look gets a page that says so.
            let user = if method == Method::POST { LOOKS } else { ACTS };
            let response = self.send(method.clone(), &url, user).await;
            if response.status().is_redirection() {
                ahead.push_back((
                    Method::GET,
                    url.join(response.headers()["location"].to_str().unwrap()).unwrap(),
                ));
                continue;
            }
            let (status, is_page) = (
                response.status(),
                response.headers()["content-type"] == "text/html; charset=utf-8",
            );
            let page = response.text().await.unwrap();
            match method {
                Method::POST => {
                    let slug = url.path().rsplit('/').next().unwrap();
                    let is_action = Action::ALL.iter().any(|action| action.slug() == slug);
                    assert!(is_action && status == StatusCode::FORBIDDEN, "{url}: {status}");
                }
                // The page of an order that nobody knows is one of ours.
                _ => assert!(
                    status.is_success() || page.contains("No data about"),
                    "{url}: {status} {page}"
                ),
            }
            if is_page {
                ahead.extend(references(&page).map(|(method, to)| (method, url.join(&to).unwrap())));
            }
        }
        seen.len()
    }
}

/// The links, files and forms of a page, as they are written in it.
fn references(page: &str) -> impl Iterator<Item = (Method, String)> {
    page.split('<').flat_map(|tag| {
        let tag = tag.split('>').next().unwrap_or_default();
        let is_post = tag.contains(" method=\"post\"") || tag.contains(" formaction=");
        ["href", "src", "action", "formaction", "hx-get"]
            .into_iter()
            .filter_map(move |name| {
                let (_, value) = tag.split_once(&format!(" {name}=\""))?;
                let value = value.split('"').next()?.replace("&#38;", "&").replace("&amp;", "&");
                let method = if is_post { Method::POST } else { Method::GET };
                (!value.starts_with('#')).then_some((method, value))
            })
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn every_link_form_and_file_is_found_below_the_path_of_a_proxy() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let stage = Stage::with(&world, &["run", "--only", "console"], &[]).await;
    for id in ["A-1", "SO/2024/001"] {
        let order = OrderId::new(id).unwrap();
        world
            .create(&NewOrder {
                id: order,
                ..world.new_order(&[("tea", 1)], Duration::from_secs(3600))
            })
            .await
            .unwrap();
    }
    park(&world, 1, "p").await;
    world
        .execute(
            "insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state, problem)
             values ('overdue-1', 'SO/2024/001', 'wechat', 'o', 't', 1, 'CNY', 'late', 'needs_person', 'given up');
             select overdue_arm('receipt', 'A-1', now() + interval '1 hour')",
        )
        .await;
    stage
        .done("endpoint-stop", &[("name", "shop"), ("note", "it floods us")])
        .await;
    for keeps_prefix in [false, true] {
        let outside = Outside {
            stage: &stage,
            keeps_prefix,
        };
        for start in ["/console", "/console/"] {
            let found = outside.walk(start).await;
            assert!(found > 60, "{found} addresses from {start}");
        }
        // The language is kept below the path, and nowhere else.
        let choose: Url = format!("{OUTSIDE}/console/language?to=zh&back=%2Fconsole%2Forders")
            .parse()
            .unwrap();
        let chosen = outside.send(Method::GET, &choose, ACTS).await;
        let cookie = chosen.headers()["set-cookie"].to_str().unwrap();
        assert!(
            cookie.starts_with("overdue_language=zh;") && !cookie.contains("Path"),
            "{cookie}"
        );
        assert_eq!(
            choose
                .join(chosen.headers()["location"].to_str().unwrap())
                .unwrap()
                .path(),
            "/overdue/console/orders"
        );
        // The response to an action leads back to its page.
        let resume: Url = format!("{OUTSIDE}/console/act/parked-requeue").parse().unwrap();
        let refused = outside.send(Method::POST, &resume, ACTS).await;
        assert!(references(&refused.text().await.unwrap()).all(|(_, to)| !to.starts_with('/')));
    }
    // An order whose ID has a slash, which some proxies decode.
    let found = stage.get("/console/orders?id=SO%2F2024%2F001").send().await.unwrap();
    let page = stage.page(&redirect(&found)).await;
    assert!(
        page.contains("order created") && !redirect(&found).contains("/SO"),
        "{page}"
    );
    stage.end().await;
    world.close().await;
}

/// The proxy may remove the header from clients' requests for `/console` alone.
#[tokio::test(flavor = "multi_thread")]
async fn a_proxy_names_users_at_the_consoles_own_path_alone() {
    let world = World::new().await;
    let trusted = [("OVERDUE_CONSOLE_TRUST_HEADER", "X-Forwarded-User=127.0.0.1")];
    let stage = Stage::with(&world, &["run", "--only", "console"], &trusted).await;
    let status = async |path: &str| {
        let request = stage
            .client
            .get(format!("{}{path}", stage.base))
            .header("x-forwarded-user", "alice");
        request.send().await.unwrap().status()
    };
    assert_eq!(status("/console").await, StatusCode::OK);
    assert_eq!(status("/x/console").await, StatusCode::UNAUTHORIZED);
    assert_eq!(
        stage.get("/x/console").send().await.unwrap().status(),
        StatusCode::OK,
        "a password does"
    );
    assert_eq!(status("/x/consoles").await, StatusCode::NOT_FOUND);
    stage.end().await;
    world.close().await;
}

//! The fixture of the console tests: a running console, its users, and helpers for requests and pages.

use std::path::PathBuf;
use std::time::Duration;

use console::hash_password;
use reqwest::{Client, Method, RequestBuilder, Response, StatusCode};
use tests::{Process, World, eventually};
use url::{Position, Url};

/// A process that serves the console to [`OPERATOR`] and [`VIEWER`], with a client that does not follow redirects.
pub(crate) struct TestConsole {
    pub(crate) process: Process,
    /// `http://127.0.0.1:<port>`
    pub(crate) base: String,
    pub(crate) client: Client,
    users_file: PathBuf,
}

#[derive(Clone, Copy)]
pub(crate) struct User {
    pub(crate) name: &'static str,
    pub(crate) password: &'static str,
}

/// A user with the role `act`.
pub(crate) const OPERATOR: User = User {
    name: "alice",
    password: "correct horse battery",
};

/// A user with the read-only role `look`.
pub(crate) const VIEWER: User = User {
    name: "bob",
    password: "a window to look through",
};

impl TestConsole {
    /// Starts a process with all roles.
    pub(crate) async fn start(world: &World) -> Self {
        Self::start_with(world, &["run"], &[]).await
    }

    pub(crate) async fn start_console_only(world: &World) -> Self {
        Self::start_with(world, &["run", "--only", "console"], &[]).await
    }

    pub(crate) async fn start_with(world: &World, arguments: &[&str], environment: &[(&str, &str)]) -> Self {
        let users_file = std::env::temp_dir().join(format!("overdue-test-users-{}.toml", world.vhost));
        let entries = [users_file_entry(OPERATOR, "act"), users_file_entry(VIEWER, "look")];
        std::fs::write(&users_file, entries.concat()).unwrap();

        let mut command = world.command(arguments);
        command
            .args(["--listen", "127.0.0.1:0"])
            .env("OVERDUE_CONSOLE_USERS_FILE", &users_file)
            .envs(environment.iter().copied());
        let process = world.start_command(command);
        let base = process.http_base().await;

        let client = tests::http::builder()
            .redirect(reqwest::redirect::Policy::none())
            .build()
            .unwrap();

        Self {
            process,
            base,
            client,
            users_file,
        }
    }

    pub(crate) fn request(&self, method: Method, path: &str, user: User) -> RequestBuilder {
        self.client
            .request(method, format!("{}{path}", self.base))
            .basic_auth(user.name, Some(user.password))
    }

    /// Builds a GET request with the operator's credentials.
    pub(crate) fn get(&self, path: &str) -> RequestBuilder {
        self.request(Method::GET, path, OPERATOR)
    }

    pub(crate) fn get_anonymously(&self, path: &str) -> RequestBuilder {
        self.client.get(format!("{}{path}", self.base))
    }

    /// Returns the HTML of a page in English. Panics on an error status.
    pub(crate) async fn page(&self, path: &str) -> String {
        let response = self.get(path).send().await.unwrap();
        let status = response.status();
        let text = response.text().await.unwrap();

        assert!(status.is_success(), "{path}: {status} {text}");
        text
    }

    /// Returns the path of the first problem's page.
    pub(crate) async fn first_problem(&self) -> String {
        let list = self.page("/console/attention").await;
        follow(
            "/console/attention",
            between(between(&list, "<tbody", "</tr>"), "href=\"", "\""),
        )
    }

    /// Reloads a page until it contains `text`.
    pub(crate) async fn wait_for_text(&self, path: &str, text: &str) {
        eventually(&format!("{path} shows {text:?}"), async || {
            self.page(path).await.contains(text)
        })
        .await;
    }

    /// Submits the form of an action.
    pub(crate) async fn post_action(&self, user: User, action: &str, form: &[(&str, &str)]) -> Response {
        let request = self.request(Method::POST, &format!("/console/act/{action}"), user);
        with_form(request, form).send().await.unwrap()
    }

    /// Submits an action as the operator, waits until it has finished, and returns the page with its result.
    pub(crate) async fn perform(&self, action: &str, form: &[(&str, &str)]) -> String {
        let response = self.post_action(OPERATOR, action, form).await;
        assert_eq!(
            response.status(),
            StatusCode::SEE_OTHER,
            "{action} {form:?}: {}",
            response.text().await.unwrap()
        );

        let path = redirect_path(&response);
        for _ in 0..100 {
            let page = self.page(&path).await;
            if !page.contains("<strong>running</strong>") {
                return page;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }

        panic!("{action} did not finish");
    }

    pub(crate) async fn stop(self) {
        self.process.kill().await;
        std::fs::remove_file(&self.users_file).unwrap();
    }
}

fn users_file_entry(user: User, role: &str) -> String {
    let hash = hash_password(user.password).unwrap();
    format!("[{}]\nrole = \"{role}\"\npassword = \"{hash}\"\n", user.name)
}

/// Sends the request, and returns the status of the response.
pub(crate) async fn status_of(request: RequestBuilder) -> StatusCode {
    request.send().await.unwrap().status()
}

/// Returns the HTML from the first `start` to the next `end`, excluding both.
pub(crate) fn between<'a>(html: &'a str, start: &str, end: &str) -> &'a str {
    let Some((_, rest)) = html.split_once(start) else {
        panic!("{start} is missing in {html}");
    };
    rest.split(end).next().unwrap()
}

pub(crate) fn assert_shows(page: &str, texts: &[&str]) {
    for text in texts {
        assert!(page.contains(text), "{text:?} is missing in {page}");
    }
}

/// Returns the names and values of the hidden fields of a form.
pub(crate) fn hidden_inputs(form: &str) -> Vec<(&str, &str)> {
    let inputs = form.split("type=\"hidden\"").skip(1);

    inputs
        .map(|input| (between(input, "name=\"", "\""), between(input, "value=\"", "\"")))
        .collect()
}

/// Returns the path and query that a link or form on the page at `path` refers to.
pub(crate) fn follow(path: &str, reference: &str) -> String {
    let page = Url::parse(&format!("http://console{path}")).unwrap();
    page.join(&reference.replace("&#38;", "&")).unwrap()[Position::BeforePath..].to_owned()
}

/// Returns the path and query of a redirect's target, resolved as a browser does.
pub(crate) fn redirect_path(response: &Response) -> String {
    let location = response.headers()["location"].to_str().unwrap();
    let target = response.url().join(location).unwrap();
    target[Position::BeforePath..].to_owned()
}

/// Adds a URL-encoded form body.
pub(crate) fn with_form(request: RequestBuilder, form: &[(&str, &str)]) -> RequestBuilder {
    let body = url::form_urlencoded::Serializer::new(String::new())
        .extend_pairs(form)
        .finish();
    request
        .header("content-type", "application/x-www-form-urlencoded")
        .body(body)
}

/// Parks `per_reason` messages for each of three reasons. Their order IDs are `<prefix>-<reason>-<n>`.
pub(crate) async fn park_messages(world: &World, per_reason: i64, prefix: &str) {
    let insert = format!(
        "insert into parked (reason, detail, orders, routing_key, body, fingerprint, first_at, last_at)
         select reason, 'an example', array['{prefix}-' || reason || '-' || n], 'now.payment',
                convert_to('{prefix}-' || reason || '-' || n, 'UTF8'), decode(md5('{prefix}' || reason || n), 'hex'),
                now() - interval '3 hours', now() - interval '1 minute'
         from generate_series(1, {per_reason}) n, unnest(array['unknown_order', 'not_json', 'delivery_limit']) reason"
    );
    world.execute(&insert).await;
}

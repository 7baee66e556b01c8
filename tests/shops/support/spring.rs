//! Compiles and starts `examples/shops/spring`, with Debian's Spring Framework and Jetty.

use std::path::Path;

use tests::repository;
use tokio::process::Command;
use tokio::sync::OnceCell;

/// Line that the application prints once it accepts requests and has placed its orders.
pub(crate) const READY: &str = "the shop has started";

const JARS: &str = "
    spring3-aop spring3-beans spring3-context spring3-core spring3-expression spring3-jdbc spring3-transaction
    spring3-web spring3-web.servlet commons-logging jetty9-http jetty9-io jetty9-security jetty9-server jetty9-servlet
    jetty9-util servlet-api jackson-annotations jackson-core jackson-databind mariadb-java-client amqp-client
    slf4j-api";

/// Returns the command that serves the hook at `port`, for the shop in the MariaDB at `database_port`.
pub(crate) async fn command(port: u16, database_port: u16) -> Command {
    static CLASS_PATH: OnceCell<String> = OnceCell::const_new();
    let database = format!("jdbc:mariadb://127.0.0.1:{database_port}/shop?user=root");

    let mut command = Command::new("java");
    command.args(["-cp", CLASS_PATH.get_or_init(compile).await]);
    command.args(["Application", &port.to_string(), &database]);
    command
}

/// Compiles with all warnings as errors, and returns the class path.
async fn compile() -> String {
    let classes = Path::new(env!("CARGO_TARGET_TMPDIR")).join("spring");
    let jars = JARS.split_whitespace().map(|jar| format!(":/usr/share/java/{jar}.jar"));
    let class_path = format!("{}{}", classes.display(), jars.collect::<String>());

    let sources = ["examples/shops/spring", "tests/shops/spring"]
        .into_iter()
        .flat_map(|folder| std::fs::read_dir(repository(folder)).unwrap())
        .map(|entry| entry.unwrap().path());

    // The manifests of Debian's libraries name optional ones that are not installed.
    let mut compiler = Command::new("javac");
    compiler.args(["-Xlint:all,-path", "-Werror", "-cp", &class_path, "-d"]);
    let output = compiler.arg(&classes).args(sources).output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    class_path
}

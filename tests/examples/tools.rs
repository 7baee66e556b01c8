//! Compilers and servers that the examples need. scripts/examples-tools installs them.

use std::path::{Path, PathBuf};

use tests::repository;
use tokio::process::Command;
use tokio::sync::OnceCell;

const JARS: [&str; 5] = [
    "amqp-client.jar",
    "gson.jar",
    "mariadb-java-client.jar",
    "slf4j-api.jar",
    "slf4j-nop.jar",
];

pub(crate) fn examples() -> PathBuf {
    repository("examples")
}

/// Returns a Java class path with these classes and Debian's libraries.
pub(crate) fn class_path(classes: &Path) -> String {
    let jars = JARS.map(|jar| format!("/usr/share/java/{jar}"));
    std::iter::once(classes.display().to_string())
        .chain(jars)
        .collect::<Vec<_>>()
        .join(":")
}

/// Compiles a folder of `examples/`, and returns the folder of the classes.
pub(crate) async fn compile_java(folder: &str) -> PathBuf {
    let classes = Path::new(env!("CARGO_TARGET_TMPDIR")).join(folder);
    std::fs::create_dir_all(&classes).expect("a folder");

    let sources: Vec<PathBuf> = std::fs::read_dir(examples().join(folder))
        .expect("the folder")
        .map(|entry| entry.expect("a file").path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "java"))
        .collect();

    let mut compiler = Command::new("javac");
    compiler
        .args(["-Xlint:all", "-Werror", "-d"])
        .arg(&classes)
        .arg("-cp")
        .arg(class_path(&classes))
        .args(sources);
    let output = compiler
        .output()
        .await
        .expect("javac runs: scripts/examples-tools installs it");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    classes
}

/// The classes of the shop; compiled once.
pub(crate) async fn shop_classes() -> &'static Path {
    static CLASSES: OnceCell<PathBuf> = OnceCell::const_new();
    CLASSES.get_or_init(|| compile_java("shop-java")).await
}

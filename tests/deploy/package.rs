//! Checks of the release artifacts that `scripts/package` builds.

use std::path::{Path, PathBuf};

use serde_json::Value;
use tests::{read, repository};

use crate::tools::{overdue, run_checked, tool};

/// Returns a path in the folder of the artifacts.
fn packaged(name: &str) -> PathBuf {
    repository("target/dist").join(name)
}

/// Returns the only artifact whose name has this ending.
pub(crate) fn find_artifact(ending: &str) -> PathBuf {
    let files = std::fs::read_dir(packaged(""))
        .expect("`make package` has run")
        .flatten()
        .map(|entry| entry.path());
    let found: Vec<PathBuf> = files.filter(|path| path.to_string_lossy().ends_with(ending)).collect();

    assert_eq!(found.len(), 1, "{ending}: {found:?}");
    found[0].clone()
}

/// Creates an empty temporary folder.
fn create_folder(name: &str) -> PathBuf {
    let folder = std::env::temp_dir().join(format!("overdue-{name}-{}", std::process::id()));
    let _ = std::fs::remove_dir_all(&folder);
    std::fs::create_dir_all(&folder).expect("a folder");
    folder
}

async fn assert_prints_version(program: &Path) {
    let output = run_checked(tool(program.to_str().expect("a path")).arg("--version")).await;
    assert_eq!(output.trim(), concat!("overdue ", env!("CARGO_PKG_VERSION")));
}

/// Generates and lints the man pages and shell completions.
pub(crate) async fn manual() -> String {
    let folder = create_folder("man");
    run_checked(overdue().arg("man").arg(&folder)).await;
    let pages: Vec<PathBuf> = std::fs::read_dir(&folder)
        .expect("pages")
        .map(|page| page.expect("a page").path())
        .collect();

    assert!(
        pages.iter().any(|page| page.ends_with("overdue-topology-declare.1")),
        "{pages:?}"
    );
    run_checked(tool("mandoc").args(["-T", "lint", "-W", "error"]).args(&pages)).await;

    for shell in ["bash", "zsh", "fish"] {
        let script = run_checked(overdue().args(["completions", shell])).await;
        assert!(script.contains("healthcheck"), "{shell}");
        if shell == "bash" {
            std::fs::write(folder.join(shell), script).expect("a file");
            run_checked(tool("bash").arg("-n").arg(folder.join(shell))).await;
        }
    }

    std::fs::remove_dir_all(folder).expect("the folder");
    format!("{} pages without errors; bash, zsh and fish", pages.len())
}

/// The binary links only to the C runtime, and contains no paths of the build machine.
pub(crate) async fn program() -> String {
    let program = packaged("overdue");
    assert_prints_version(&program).await;

    let sections = run_checked(
        tool("readelf")
            .args(["--wide", "--sections", "--dynamic"])
            .arg(&program),
    )
    .await;
    let c_runtime = ["libc.so", "libm.so", "libgcc_s.so", "ld-linux"];
    let other_libraries: Vec<&str> = sections
        .lines()
        .filter(|line| line.contains("(NEEDED)"))
        .filter(|line| !c_runtime.iter().any(|name| line.contains(name)))
        .collect();
    assert!(other_libraries.is_empty(), "the binary needs {other_libraries:?}");
    assert!(sections.contains(".dep-v0"), "it names its dependencies");
    assert!(sections.contains(".symtab"), "backtraces name functions");

    let bytes = std::fs::read(&program).expect("the program");
    let root = repository("");
    // The home folder alone proves nothing, because `overdue setup` names /root as a folder that its units cannot see.
    let toolchain = ["CARGO_HOME", "RUSTUP_HOME"].map(|name| std::env::var(name).ok());
    for build_folder in toolchain.into_iter().flatten().chain([root.display().to_string()]) {
        let path = format!("{}/", build_folder.trim_end_matches('/'));
        assert!(
            !bytes.windows(path.len()).any(|part| part == path.as_bytes()),
            "the binary contains {path}"
        );
    }

    format!(
        "{} MB, needs the C library alone, names its dependencies, has no path of this machine",
        bytes.len() / 1_000_000
    )
}

/// Lints and unpacks the Debian package, and checks its files and metadata.
pub(crate) async fn debian() -> String {
    let package = find_artifact(".deb");
    let folder = create_folder("deb");
    run_checked(
        tool("lintian")
            .args(["--fail-on", "error", "--allow-root"])
            .arg(&package),
    )
    .await;

    run_checked(tool("dpkg-deb").arg("--extract").arg(&package).arg(&folder)).await;
    assert_prints_version(&folder.join("usr/bin/overdue")).await;
    for file in [
        "etc/overdue/overdue.env",
        "usr/lib/systemd/system/overdue@.service",
        "usr/lib/systemd/system/overdue.target",
        "usr/share/man/man1/overdue-run.1.gz",
        "usr/share/bash-completion/completions/overdue",
        "usr/share/doc/overdue/copyright",
        "usr/share/doc/overdue/database-roles.sql",
        "usr/share/doc/overdue/docs/reference/own-tables.md",
        "usr/share/doc/overdue/rabbitmq/README.md",
    ] {
        assert!(folder.join(file).is_file(), "{file}");
    }

    let dependencies = run_checked(tool("dpkg-deb").arg("--field").arg(&package).arg("Depends")).await;
    assert!(dependencies.contains("ca-certificates"), "{dependencies}");

    // Upgrades preserve local changes to conffiles.
    let settings = run_checked(tool("dpkg-deb").arg("--info").arg(&package).arg("conffiles")).await;
    assert_eq!(
        settings.trim(),
        "/etc/overdue/overdue.env\n/etc/needrestart/conf.d/overdue.conf"
    );

    let script = repository("tests/deploy/needrestart-override.pl");
    let needrestart = folder.join("etc/needrestart/conf.d/overdue.conf");
    assert_eq!(
        run_checked(tool("perl").arg(script).arg(needrestart)).await,
        "0",
        "needrestart must not restart Overdue's services"
    );

    std::fs::remove_dir_all(folder).expect("the folder");
    "no errors of lintian; unpacked, and its program run".to_owned()
}

/// Checks the checksums, the archive, the third-party licences and the software bill of materials (SBOM).
pub(crate) async fn archive() -> String {
    run_checked(
        tool("sha256sum")
            .args(["--check", "--strict", "SHA256SUMS"])
            .current_dir(packaged("")),
    )
    .await;

    let folder = create_folder("archive");
    run_checked(
        tool("tar")
            .arg("-xzf")
            .arg(find_artifact(".tar.gz"))
            .arg("-C")
            .arg(&folder),
    )
    .await;
    assert_prints_version(&folder.join("overdue")).await;
    assert!(folder.join("doc/docs/reference/own-tables.md").is_file(), "the manual");

    let licences = std::fs::read_to_string(folder.join("THIRD-PARTY-LICENSES")).expect("licences");
    let sbom: Value =
        serde_json::from_slice(&std::fs::read(packaged("overdue.cdx.json")).expect("the bill")).expect("JSON");
    let components = sbom["components"].as_array().expect("components");

    for name in ["lapin", "tokio", "sqlx", "rustls"] {
        let version = components
            .iter()
            .find(|part| part["name"] == name)
            .and_then(|part| part["version"].as_str());
        let version = version.unwrap_or_else(|| panic!("{name} is not in the bill of materials"));

        assert!(
            read("Cargo.lock").contains(&format!("name = \"{name}\"\nversion = \"{version}\"")),
            "{name} {version}"
        );
        assert!(
            licences.contains(&format!("{name} {version}: ")),
            "the licence of {name}"
        );
    }

    std::fs::remove_dir_all(folder).expect("the folder");
    format!("checksums right; {} components", components.len())
}

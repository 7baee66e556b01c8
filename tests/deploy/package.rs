//! What `scripts/package` makes.

use std::path::{Path, PathBuf};

use serde_json::Value;
use tests::{read, repository};

use crate::tools::{succeeds, tool};

/// Where it puts it.
fn packaged(name: &str) -> PathBuf {
    repository("target/dist").join(name)
}

/// The one file there that ends like this.
pub(crate) fn the_one(ending: &str) -> PathBuf {
    let files = std::fs::read_dir(packaged(""))
        .expect("`make package` has run")
        .flatten()
        .map(|entry| entry.path());
    let found: Vec<PathBuf> = files.filter(|path| path.to_string_lossy().ends_with(ending)).collect();
    assert_eq!(found.len(), 1, "{ending}: {found:?}");
    found[0].clone()
}

/// An empty folder.
fn folder(name: &str) -> PathBuf {
    let folder = std::env::temp_dir().join(format!("overdue-{name}-{}", std::process::id()));
    let _ = std::fs::remove_dir_all(&folder);
    std::fs::create_dir_all(&folder).expect("a folder");
    folder
}

async fn says_its_version(program: &Path) {
    let said = succeeds(tool(program.to_str().expect("a path")).arg("--version")).await;
    assert_eq!(said.trim(), concat!("overdue ", env!("CARGO_PKG_VERSION")));
}

/// Man pages and completions, as the command line's definition gives them.
pub(crate) async fn manual() -> String {
    let (folder, program) = (folder("man"), tests::binary());
    let overdue = || tool(program.to_str().expect("a path"));
    succeeds(overdue().arg("man").arg(&folder)).await;
    let pages: Vec<PathBuf> = std::fs::read_dir(&folder)
        .expect("pages")
        .map(|page| page.expect("a page").path())
        .collect();
    assert!(
        pages.iter().any(|page| page.ends_with("overdue-topology-declare.1")),
        "{pages:?}"
    );
    succeeds(tool("mandoc").args(["-T", "lint", "-W", "error"]).args(&pages)).await;
    for shell in ["bash", "zsh", "fish"] {
        let script = succeeds(overdue().args(["completions", shell])).await;
        assert!(script.contains("healthcheck"), "{shell}");
        if shell == "bash" {
            std::fs::write(folder.join(shell), script).expect("a file");
            succeeds(tool("bash").arg("-n").arg(folder.join(shell))).await;
        }
    }
    std::fs::remove_dir_all(folder).expect("the folder");
    format!("{} pages without errors; bash, zsh and fish", pages.len())
}

/// The program: it needs nothing of the machine that it runs on, and tells nothing of the one that it was built on.
pub(crate) async fn program() -> String {
    let program = packaged("overdue");
    says_its_version(&program).await;
    let sections = succeeds(
        tool("readelf")
            .args(["--wide", "--sections", "--dynamic"])
            .arg(&program),
    )
    .await;
    let needed = sections.lines().filter(|line| line.contains("(NEEDED)"));
    let foreign: Vec<&str> = needed
        .filter(|line| {
            !["libc.so", "libm.so", "libgcc_s.so", "ld-linux"]
                .iter()
                .any(|name| line.contains(name))
        })
        .collect();
    assert!(foreign.is_empty(), "it needs {foreign:?}");
    assert!(sections.contains(".dep-v0"), "it names its dependencies");
    assert!(sections.contains(".symtab"), "backtraces name functions");
    let bytes = std::fs::read(&program).expect("the program");
    let root = repository("");
    // The home folder alone proves nothing, because `overdue setup` names /root as a folder that its units cannot see.
    let toolchain = ["CARGO_HOME", "RUSTUP_HOME"].map(|name| std::env::var(name).ok());
    for secret in toolchain.into_iter().flatten().chain([root.display().to_string()]) {
        let path = format!("{}/", secret.trim_end_matches('/'));
        assert!(
            !bytes.windows(path.len()).any(|part| part == path.as_bytes()),
            "{path} stands in the program"
        );
    }
    format!(
        "{} MB, needs the C library alone, names its dependencies, has no path of this machine",
        bytes.len() / 1_000_000
    )
}

/// The Debian package.
pub(crate) async fn debian() -> String {
    let (package, folder) = (the_one(".deb"), folder("deb"));
    succeeds(
        tool("lintian")
            .args(["--fail-on", "error", "--allow-root"])
            .arg(&package),
    )
    .await;
    succeeds(tool("dpkg-deb").arg("--extract").arg(&package).arg(&folder)).await;
    says_its_version(&folder.join("usr/bin/overdue")).await;
    for file in [
        "etc/overdue/overdue.env",
        "usr/lib/systemd/system/overdue@.service",
        "usr/lib/systemd/system/overdue.target",
        "usr/share/man/man1/overdue-run.1.gz",
        "usr/share/bash-completion/completions/overdue",
        "usr/share/doc/overdue/copyright",
        "usr/share/doc/overdue/database-roles.sql",
        "usr/share/doc/overdue/docs/own-tables.md",
        "usr/share/doc/overdue/rabbitmq/README.md",
    ] {
        assert!(folder.join(file).is_file(), "{file}");
    }
    let needs = succeeds(tool("dpkg-deb").arg("--field").arg(&package).arg("Depends")).await;
    assert!(needs.contains("ca-certificates"), "{needs}");
    // Whoever has changed the settings keeps them.
    let settings = succeeds(tool("dpkg-deb").arg("--info").arg(&package).arg("conffiles")).await;
    assert_eq!(
        settings.trim(),
        "/etc/overdue/overdue.env\n/etc/needrestart/conf.d/overdue.conf"
    );
    // As needrestart reads it, and decides.
    let decide = "our %nrconf; do $ARGV[0]; die $@ if $@; my $of = $nrconf{override_rc};
        print map { 'overdue@worker.service' =~ /$_/ ? $of->{$_} : 'not ours' } keys %$of";
    let needrestart = folder.join("etc/needrestart/conf.d/overdue.conf");
    assert_eq!(
        succeeds(tool("perl").args(["-e", decide]).arg(needrestart)).await,
        "0",
        "it restarts nothing of ours"
    );
    std::fs::remove_dir_all(folder).expect("the folder");
    "no errors of lintian; unpacked, and its program run".to_owned()
}

/// The archive, and the papers.
pub(crate) async fn archive() -> String {
    succeeds(
        tool("sha256sum")
            .args(["--check", "--strict", "SHA256SUMS"])
            .current_dir(packaged("")),
    )
    .await;
    let folder = folder("archive");
    succeeds(tool("tar").arg("-xzf").arg(the_one(".tar.gz")).arg("-C").arg(&folder)).await;
    says_its_version(&folder.join("overdue")).await;
    assert!(folder.join("doc/docs/own-tables.md").is_file(), "the manual");
    let licences = std::fs::read_to_string(folder.join("THIRD-PARTY-LICENSES")).expect("licences");
    let bill: Value =
        serde_json::from_slice(&std::fs::read(packaged("overdue.cdx.json")).expect("the bill")).expect("JSON");
    let components = bill["components"].as_array().expect("components");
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

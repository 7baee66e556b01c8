//! `scripts/lint` checks new shell, Python, JavaScript and PHP files.

use std::fs;
use std::process::Command;

use tests::repository;

const UNQUOTED_VARIABLE: &str = "#!/bin/sh\nls $1\n";
const UNUSED_IMPORT: &str = "import os\n";
const UNTYPED_FUNCTION: &str = "def double(number):\n    return 2 * number\n";
const UNDEFINED_FUNCTION: &str = "#!/usr/bin/env node\nmissing();\n";
const WITHOUT_STRICT_TYPES: &str = "<?php\n\necho 1;\n";

#[test]
fn each_linter_rejects_a_new_file_and_skips_exempt_ones() {
    for (name, content, rejected_by) in [
        ("scripts/new tool", UNQUOTED_VARIABLE, Some("shellcheck")),
        // Listed in `scripts/linters/exempt.txt`.
        ("scripts/bench", UNQUOTED_VARIABLE, None),
        ("tests/new.py", UNUSED_IMPORT, Some("ruff")),
        ("examples/new.py", UNTYPED_FUNCTION, Some("mypy")),
        // Tests need no type annotations.
        ("tests/new.py", UNTYPED_FUNCTION, None),
        ("tests/new.mjs", UNDEFINED_FUNCTION, Some("eslint")),
        ("scripts/new", UNDEFINED_FUNCTION, Some("eslint")),
        ("examples/new.js", "console.log(require('os'));\n", None),
        ("examples/new.php", WITHOUT_STRICT_TYPES, Some("phpcs")),
    ] {
        let clone = tempfile::tempdir().unwrap();
        let git_init = Command::new("git").arg("init").arg(clone.path()).output().unwrap();
        assert!(git_init.status.success());
        fs::create_dir_all(clone.path().join(name).parent().unwrap()).unwrap();
        fs::write(clone.path().join(name), content).unwrap();

        let output = Command::new(repository("scripts/lint"))
            .current_dir(&clone)
            .output()
            .unwrap();

        let text = String::from_utf8_lossy(&output.stdout);
        let failed = text
            .lines()
            .find_map(|line| line.strip_suffix(&format!(" FAILED: {name}")));
        assert_eq!(failed, rejected_by, "{name}: {output:?}");
        assert_eq!(output.status.success(), rejected_by.is_none(), "{name}: {output:?}");
    }
}

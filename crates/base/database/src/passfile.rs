//! Password file of libpq (<https://www.postgresql.org/docs/current/libpq-pgpass.html>).

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use secrecy::SecretString;
use support::text;

use crate::host::{Host, HostName};

/// Permission bits of the file's group and of other users.
const GROUP_AND_OTHERS: u32 = 0o077;

/// Returns the password for this host, database and user from the password file. `path` is the file that the URL or
/// `PGPASSFILE` names; the default is `~/.pgpass`, if that exists. `variable` reads an environment variable.
pub(crate) fn password_for(
    path: Option<&str>,
    variable: &impl Fn(&str) -> Option<String>,
    host: &Host,
    database: &str,
    user: &str,
) -> Result<Option<SecretString>, String> {
    let Some(file) = path.map(PathBuf::from).or_else(|| default_file(variable)) else {
        return Ok(None);
    };

    let metadata = std::fs::metadata(&file).map_err(|error| format!("passfile {}: {error}", file.display()))?;
    if metadata.mode() & GROUP_AND_OTHERS != 0 {
        return Err(format!(
            "passfile {}: other users can read it; run `chmod 600`",
            file.display()
        ));
    }

    let text = text::read(&file).map_err(|error| format!("passfile {}: {error}", file.display()))?;

    let name = match &host.name {
        HostName::Tcp(name) => name.clone(),
        // The default directory has the name `localhost` in the file, as in libpq.
        HostName::Unix(directory) if directory == Path::new("/var/run/postgresql") => "localhost".to_owned(),
        HostName::Unix(directory) => directory.display().to_string(),
    };
    let port = host.port.to_string();

    let password = text
        .lines()
        .find_map(|line| password_of_line(line, [&name, &port, database, user]));
    Ok(password.map(Into::into))
}

/// Returns `~/.pgpass` if it exists.
fn default_file(variable: &impl Fn(&str) -> Option<String>) -> Option<PathBuf> {
    let file = Path::new(&variable("HOME")?).join(".pgpass");
    file.is_file().then_some(file)
}

/// Returns the password of a line `host:port:database:user:password` if its first four fields are `*` or equal
/// `wanted`. A backslash escapes the next character, and colons after the fourth belong to the password.
fn password_of_line(line: &str, wanted: [&str; 4]) -> Option<String> {
    if line.starts_with('#') {
        return None;
    }

    let mut fields = vec![String::new()];
    let mut characters = line.chars();
    while let Some(character) = characters.next() {
        let before_password = fields.len() <= wanted.len();
        let last = fields.last_mut()?;
        match character {
            '\\' => last.extend(characters.next()),
            ':' if before_password => fields.push(String::new()),
            other => last.push(other),
        }
    }

    let password = fields.get(wanted.len())?.clone();
    let is_match = fields
        .iter()
        .zip(wanted)
        .all(|(field, wanted)| field == "*" || field == wanted);
    is_match.then_some(password)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_matches_by_host_port_database_and_user() {
        let wanted = ["db", "5432", "shop", "u"];
        assert_eq!(
            password_of_line("db:5432:shop:u:secret", wanted).as_deref(),
            Some("secret")
        );
        assert_eq!(
            password_of_line("*:*:shop:*:p\\:w\\\\d:x", wanted).as_deref(),
            Some("p:w\\d:x")
        );
        assert_eq!(password_of_line("::1:5432:shop:u:secret", wanted), None);
        assert_eq!(
            password_of_line("\\:\\:1:*:*:*:secret", ["::1", "1", "d", "u"]).as_deref(),
            Some("secret")
        );

        for line in ["", "# db:5432:shop:u:secret", "db:5432:shop:u", "db:5433:shop:u:secret"] {
            assert_eq!(password_of_line(line, wanted), None, "{line}");
        }
    }
}

//! Detects a pooler that gives each transaction any free session, as PgBouncer does in transaction mode.
//!
//! Overdue's settings, locks and prepared statements last for a session, so the pooler's other clients would get them:
//! a shop would no longer find its tables. The test therefore precedes the first setting, and only reads.

use std::collections::HashSet;
use std::sync::LazyLock;

use parking_lot::Mutex;

use crate::attempt_failure::AttemptFailure;
use crate::text_query::TextQuery;

/// Number of queries per connection. A busy pooler may choose the same session twice by chance.
const ROUNDS: usize = 5;

/// Logins that have passed the test in this process.
static DEDICATED: LazyLock<Mutex<HashSet<String>>> = LazyLock::new(Mutex::default);

/// Fails unless `connection` has a session of its own. `open_other` opens another connection with the same `login`,
/// without changing its session.
pub(crate) async fn require_own_session<C: TextQuery>(
    login: String,
    connection: &mut impl TextQuery,
    open_other: impl Future<Output = Result<C, AttemptFailure>>,
) -> Result<(), AttemptFailure> {
    if DEDICATED.lock().contains(&login) {
        return Ok(());
    }

    let mut other = open_other.await?;
    let mut pairs = HashSet::new();
    for _ in 0..ROUNDS {
        let query = "select pg_backend_pid()";
        pairs.insert((connection.query_text(query).await?, other.query_text(query).await?));
    }

    if pairs.len() > 1 || pairs.iter().any(|(own, other)| own == other) {
        return Err(AttemptFailure {
            shares_sessions: true,
            ..AttemptFailure::temporary("the pooler shares sessions".to_owned())
        });
    }

    DEDICATED.lock().insert(login);
    Ok(())
}

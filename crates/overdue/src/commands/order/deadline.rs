//! `overdue order extend` and `close`.

use std::time::Duration;

use database::Purpose;
use helpdesk::{Language, Situation, TradeWarning};
use order::{Operator, OrderId};
use order_actions::{Deadlines, deadline_after};
use runtime::servers;
use settings::failure::Failure;
use store::mode::Mode;
use store::orders::Actor;
use terminal::output::{escape, print, print_to_stderr};
use time::OffsetDateTime;

use super::decide::operator;
use super::session::{Session, SessionArgs};

/// Time for which the command waits for gateways and for the close.
const CLOSE_WAIT: Duration = Duration::from_mins(1);

#[derive(Debug, clap::Args)]
pub(crate) struct ChangeArgs {
    /// Your explanation, which is stored in the history of the order
    #[arg(
        long = "note",
        visible_alias = "reason",
        value_name = "TEXT",
        default_value = "no reason given",
        hide_default_value = true
    )]
    reason: String,
    /// Operator who requested the change: role and name, such as `support:alice`
    #[arg(long, value_parser = operator, value_name = "ROLE:NAME")]
    operator: Option<Operator>,
    #[command(flatten)]
    session: SessionArgs,
}

pub(super) async fn extend(args: &ChangeArgs, by: Duration) -> Result<(), Failure> {
    let work = async |session: Session| -> Result<(), Failure> {
        let deadlines = args.prepare(&session).await?;
        let id = &session.id;

        let mut connection = deadlines.pool.get().await?;
        let to = deadline_after(&mut connection, id, by).await?;
        let deadline = deadlines.extend(&mut connection, id, to, &args.actor()).await?;
        drop(connection);
        print(format_args!("order {id} is extended and must be paid by {deadline}"));

        print_warnings(&deadlines, &deadlines.finish_extension(id).await?);
        Ok(())
    };

    args.session.run(work).await?
}

pub(super) async fn close(args: &ChangeArgs) -> Result<(), Failure> {
    let work = async |session: Session| -> Result<(), Failure> {
        let deadlines = args.prepare(&session).await?;
        let (id, pool) = (&session.id, &deadlines.pool);

        deadlines.make_due(&mut *pool.get().await?, id, &args.actor()).await?;
        let warnings = deadlines.finish_close(id, args.actor(), CLOSE_WAIT).await?;

        let order = shop::show(&mut *pool.get().await?, id).await?;
        match order.status.as_str() {
            "closed" => print(format_args!("order {id} is closed")),
            "pending" => report_pending(&deadlines, id).await?,
            status => return Err(Failure::negative(format!("order {id} is already {}", escape(status)))),
        }

        print_warnings(&deadlines, &warnings);
        Ok(())
    };

    args.session.run(work).await?
}

impl ChangeArgs {
    async fn prepare(&self, session: &Session) -> Result<Deadlines, Failure> {
        let deadlines = Deadlines {
            pool: servers::pool(&self.session.database, 1, Purpose::Shop)?,
            helpdesk: session.location.helpdesk(&session.client),
            mode: Mode::of(&session.client).await?,
            checker: Some(session.checker.clone()),
        };

        deadlines.prepare(&session.id).await?;
        Ok(deadlines)
    }

    fn actor(&self) -> Actor {
        Actor {
            name: "command".to_owned(),
            reason: self.reason.clone(),
            operator: self.operator.clone(),
        }
    }
}

/// Reports a close that has not taken effect. Fails if a payment keeps the order open.
async fn report_pending(deadlines: &Deadlines, id: &OrderId) -> Result<(), Failure> {
    let state = deadlines.helpdesk.order_state(id).await?;
    if matches!(&state.situation, Situation::Payment(payment) if payment.fate.keeps_order_open()) {
        return Err(Failure::negative(format!(
            "order {id} stays pending, because it has a payment: `overdue order show` has the next step"
        )));
    }

    print(format_args!(
        "the close of order {id} is requested, and takes effect unless it is paid; `overdue order show` has the \
         progress"
    ));
    Ok(())
}

fn print_warnings(deadlines: &Deadlines, warnings: &[TradeWarning]) {
    let locale = deadlines.helpdesk.locale(Language::English, OffsetDateTime::now_utc());
    for warning in warnings {
        print_to_stderr(format_args!("warning: {}", escape(&warning.text(&locale))));
    }
}

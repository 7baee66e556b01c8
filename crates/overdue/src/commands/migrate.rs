//! `overdue migrate`: applies the database schema, and optionally creates the database roles.

use runtime::servers;
use settings::DatabaseSettings;
use settings::failure::Failure;
use terminal::output::print;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    database: DatabaseSettings,
    /// Also create a database role for each part of Overdue, with only the privileges that it needs
    /// (docs/database-roles.sql)
    #[arg(long)]
    roles: bool,
}

pub(crate) async fn run(args: &Args) -> Result<(), Failure> {
    // `database::migrate` takes a lock that lasts until `connection` is discarded, so no other process migrates or
    // grants privileges meanwhile.
    let mut connection = servers::database(&args.database).await?;
    let version = database::migrate(&mut connection).await?;
    print(format_args!("the schema is up to date: version {version}"));

    if args.roles {
        doctor::database_setup::grant_roles(&servers::single_client(&args.database)?).await?;
        print("the privileges of the roles are granted");
    }
    connection.discard();

    for index in database::build_large_indexes(&mut *servers::database(&args.database).await?).await? {
        print(format!("the index {index} is built"));
    }
    Ok(())
}

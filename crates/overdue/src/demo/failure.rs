//! Exit codes for the errors of the simulation, which no library of the program may depend on.

use demo::DemoError;
use settings::failure::{Failure, Kind};

pub(super) fn failure(error: DemoError) -> Failure {
    match error {
        DemoError::Settings(message) => Failure::settings(message),
        DemoError::ShopUnreachable(message) => Failure::new(Kind::Unreachable, message),
        DemoError::Database(error) => error.into(),
        DemoError::Sql(error) => error.into(),
        DemoError::Order(error) => error.into(),
        DemoError::Store(error) => error.into(),
        DemoError::Other(error) => error.into(),
    }
}

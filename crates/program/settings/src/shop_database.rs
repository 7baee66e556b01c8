//! URL of the shop's database, whose scheme selects the driver.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use connector::Connector;
use connector_mysql::MySqlUrl;
use connector_postgres::PostgresUrl;
use secrecy::{ExposeSecret as _, SecretString};
use shop_file::{BadShopFile, ShopFile, Syntax};

use crate::env::{self, ArgExt as _};
use crate::failure::Failure;
use crate::secret::{bare_url, value_or_file};

/// URL of the shop's database.
#[derive(Debug, Clone, Args)]
pub struct ShopDatabaseSettings {
    #[arg(long, variable = env::OVERDUE_SHOP_DATABASE_URL, hide_env_values = true, value_name = "URL")]
    shop_database_url: Option<SecretString>,
    #[arg(long, variable = env::OVERDUE_SHOP_DATABASE_URL_FILE, value_name = "FILE")]
    shop_database_url_file: Option<PathBuf>,
}

impl ShopDatabaseSettings {
    /// Returns the settings for a database with this URL.
    pub fn at(url: &str) -> Self {
        Self {
            shop_database_url: Some(url.into()),
            shop_database_url_file: None,
        }
    }

    /// Reads a shop file, and returns its connector. The file's URL applies unless a flag or variable sets one.
    pub fn connector(&self, path: &Path) -> Result<Arc<dyn Connector>, Failure> {
        self.connector_with(ShopFile::read, path)
    }

    /// As [`Self::connector`], but the file needs only `[orders]`, and the connector can neither close nor pay.
    pub(crate) fn read_only_connector(&self, path: &Path) -> Result<Arc<dyn Connector>, Failure> {
        self.connector_with(ShopFile::read_orders_only, path)
    }

    fn connector_with(&self, read: ReadFile, path: &Path) -> Result<Arc<dyn Connector>, Failure> {
        let url = self.parsed(ShopUrl::parse)?;
        let file = read(path, url.as_ref().map(ShopUrl::syntax)).map_err(Failure::settings)?;

        let name = &file.name;
        let url = match (url, &file.url) {
            (Some(url), _) => Ok(url),
            (None, Some(url)) => ShopUrl::parse(url).map_err(|error| format!("{name}: {error}")),
            (None, None) => Err(format!("{name} has no `url`: add it, or set OVERDUE_SHOP_DATABASE_URL")),
        };

        Ok(match url.map_err(Failure::settings)? {
            ShopUrl::MySql(url) => connector_mysql::connector(file, *url, Some(self.reader(MySqlUrl::parse))),
            ShopUrl::Postgres(url) => connector_postgres::connector(file, url, Some(self.reader(PostgresUrl::parse))),
        })
    }

    /// Drafts a shop file from the database. The draft contains the URL only if that is given as `argument`.
    pub async fn draft_file(&self, argument: Option<&SecretString>) -> Result<String, Failure> {
        let given = argument.map(ShopUrl::parse).transpose().map_err(Failure::settings)?;
        let text = argument.map(|url| url.expose_secret().trim());

        match given.or(self.parsed(ShopUrl::parse)?) {
            Some(ShopUrl::MySql(url)) => Ok(connector_mysql::draft_file(*url, text).await?),
            Some(ShopUrl::Postgres(url)) => Ok(connector_postgres::draft_file(url, text).await?),
            None => Err(Failure::settings(
                "name the shop's database: overdue shop init mysql://USER@HOST/DATABASE, or postgres://…",
            )),
        }
    }

    /// Returns the URL for the demo, whose shop needs MySQL or MariaDB.
    pub fn mysql_url(&self) -> Result<Option<MySqlUrl>, Failure> {
        self.parsed(MySqlUrl::parse)
    }

    /// Returns `None` if neither flag nor variable sets the URL.
    pub fn url_text(&self) -> Result<Option<SecretString>, Failure> {
        let variables = [env::OVERDUE_SHOP_DATABASE_URL, env::OVERDUE_SHOP_DATABASE_URL_FILE];
        Ok(value_or_file(&self.shop_database_url, &self.shop_database_url_file, variables)?.map(bare_url))
    }

    fn parsed<T>(&self, parse: Parse<T>) -> Result<Option<T>, Failure> {
        let Some(url) = self.url_text()? else {
            return Ok(None);
        };

        parse(&url)
            .map(Some)
            .map_err(|error| Failure::settings(format!("{}: {error}", env::OVERDUE_SHOP_DATABASE_URL)))
    }

    /// Returns a function that rereads the URL's file, so that a changed password takes effect without a restart.
    fn reader<T: 'static>(&self, parse: Parse<T>) -> Arc<dyn Fn() -> Option<T> + Send + Sync> {
        let settings = self.clone();
        Arc::new(move || settings.parsed(parse).ok()?)
    }
}

type ReadFile = fn(&Path, Option<Syntax>) -> Result<ShopFile, BadShopFile>;

type Parse<T> = fn(&SecretString) -> Result<T, String>;

/// URL of any supported database.
enum ShopUrl {
    MySql(Box<MySqlUrl>),
    Postgres(PostgresUrl),
}

impl ShopUrl {
    fn parse(url: &SecretString) -> Result<Self, String> {
        match Syntax::of_url(url.expose_secret()) {
            Some(Syntax::MySql) => Ok(Self::MySql(Box::new(MySqlUrl::parse(url)?))),
            Some(Syntax::Postgres) => Ok(Self::Postgres(PostgresUrl::parse(url)?)),
            None => Err("the URL must begin with mysql:// or postgres://".to_owned()),
        }
    }

    fn syntax(&self) -> Syntax {
        match self {
            Self::MySql(_) => Syntax::MySql,
            Self::Postgres(_) => Syntax::Postgres,
        }
    }
}

//! `overdue shop check` reports each mistake with its line and a fix, and changes nothing.

use tests::World;

use crate::shop::Shop;
use crate::support::process::assert_contains_all;

/// A shop, and the text of the shop file to check.
struct Fixture {
    world: World,
    shop: Shop,
    original_file: String,
    file: String,
}

impl Fixture {
    async fn open(name: &'static str) -> Self {
        let world = World::without_topology(&[]).await;
        let shop = Shop::open(&world, name).await;
        let file = shop.file_text();
        Self {
            world,
            shop,
            original_file: file.clone(),
            file,
        }
    }

    /// Replaces the first occurrence of a string in the file, and returns its line number.
    fn edit(&mut self, from: &str, to: &str) -> usize {
        let position = self
            .file
            .find(from)
            .unwrap_or_else(|| panic!("{from} is not in the file"));
        self.file.replace_range(position..position + from.len(), to);
        self.file[..position].matches('\n').count() + 1
    }

    fn restore_file(&mut self) {
        self.file.clone_from(&self.original_file);
    }

    async fn execute(&self, statements: &str) {
        self.shop.execute(statements).await;
    }

    /// Runs the check with this URL, and asserts that it changes no row. Returns its exit code and output.
    async fn check_as(&self, url: &str, ids: &[&str]) -> (Option<i32>, String) {
        let path = std::env::temp_dir().join(format!("overdue-{}.toml", self.world.vhost));
        std::fs::write(&path, &self.file).unwrap();
        let before = self.shop.tables().await;

        let mut command = self.world.command(&["shop", "check", path.to_str().unwrap()]);
        command.args(ids).env("OVERDUE_SHOP_DATABASE_URL", url);
        let output = command.output().await.unwrap();
        std::fs::remove_file(&path).unwrap();

        assert_eq!(self.shop.tables().await, before, "a check changes nothing");
        let text = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8(text).unwrap())
    }

    async fn check(&self, ids: &[&str]) -> (Option<i32>, String) {
        self.check_as(&self.shop.url(), ids).await
    }

    /// Asserts that the check fails and prints all these fragments.
    async fn assert_fails(&self, expected: &[&str]) {
        let (code, text) = self.check(&[]).await;
        assert_eq!(code, Some(1), "{text}");
        assert_contains_all(&text, expected);
    }

    /// Like [`Self::assert_fails`], but the output must also name this line of the file.
    async fn assert_fails_at(&self, line: usize, expected: &[&str]) {
        let location = format!("line {line}: ");
        self.assert_fails(&[expected, &[&location]].concat()).await;
    }

    async fn close(self) {
        self.world.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn changed_rows_are_shown_as_a_diff() {
    let fixture = Fixture::open("yudao").await;

    let (code, text) = fixture.check(&[]).await;
    assert_eq!(code, Some(0), "{text}");
    let single_spaced = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        single_spaced.contains("0 set null null set 0 waiting 3 1 0"),
        "{single_spaced}"
    );
    let expected = [
        "product_sku 11 stock 8 -> 10",
        "+ trade_order_log",
        "content 到期未支付",
        "rolled back",
        "pay_order_extension",
    ];
    assert_contains_all(&single_spaced, &expected);

    // Orders that are named on the command line must be due.
    let (code, text) = fixture.check(&["1003", "1004", "9"]).await;
    assert_eq!(code, Some(1), "{text}");
    let expected = [
        "not due before 2099",
        "order 1004 is not waiting",
        "there is no order 9",
    ];
    assert_contains_all(&text, &expected);
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mistakes_in_the_file_are_reported_with_their_lines() {
    let mut fixture = Fixture::open("mall").await;

    // The statement with the parameter is on the line after `rows`.
    let line = 1 + fixture.edit("product_quantity as quantity", "product_quantity as pieces");
    fixture.assert_fails_at(line, &["`:quantity`", "`rows`"]).await;
    fixture.restore_file();

    for (from, to, expected) in [
        ("paid = \"payment_time", "paid = \"paid_on", &["`paid`", "paid_on"][..]),
        (
            "where id = :sku",
            "where sku_code = :sku",
            &["read and lock all of pms_sku_stock", "primary key"],
        ),
        ("id = \"id\"", "id = \"member_id\"", &["lock all of oms_order", "index"]),
        (
            "update ums_member set integration",
            "update ums_member set integratoin",
            &["`must_change`", "integratoin"],
        ),
        ("order_sn as trade_no", "order_sn as number", &["no column trade_no"]),
        (
            "table = \"oms_order\"",
            "table = \"oms_orders\"",
            &["`table`", "oms_orders"],
        ),
        (
            "set = \"status = 4, ",
            "set = \"",
            &["order 101 meets `waiting` or `paid` after its close"],
        ),
        (
            "set = \"status = 4, ",
            "set = \"status = 1, payment_time = now(), ",
            &["order 101 meets `waiting` or `paid`"],
        ),
        (
            "minutes = 120",
            "minutes = \"'\\\"120\\\"' * 1\"",
            &["`minutes`", "incorrect DOUBLE value"],
        ),
    ] {
        let line = fixture.edit(from, to);
        fixture.assert_fails_at(line, expected).await;
        fixture.restore_file();
    }

    // These edits may be correct, so the check passes and lists them as not verified.
    for (from, to, expected) in [
        (
            "use_status = 1 order by",
            "use_status = 7 order by",
            "the statement matched no row",
        ),
        ("use_integration > 0", "use_integration > 1000", "`rows` found nothing"),
    ] {
        let line = fixture.edit(from, to);
        let (code, text) = fixture.check(&[]).await;
        assert_eq!(code, Some(0), "{text}");
        assert!(text.contains(&format!("line {line}: {expected}")), "{text}");
        fixture.restore_file();
    }
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn database_problems_are_reported_with_a_fix() {
    let mut fixture = Fixture::open("mall").await;

    assert_reports_wrong_time_zone(&mut fixture).await;
    assert_reports_invalid_skus(&fixture).await;
    assert_reports_myisam_tables(&fixture).await;
    assert_reports_read_only_server(&fixture).await;
    assert_ignores_global_sql_mode(&mut fixture).await;
    assert_reports_locked_row(&fixture).await;
    assert_reports_duplicate_id(&fixture).await;
    assert_reports_lack_of_pending_orders(&fixture).await;
    fixture.close().await;
}

async fn assert_reports_wrong_time_zone(fixture: &mut Fixture) {
    // The shop writes Shanghai time, but the file declares UTC.
    let line = fixture.edit("time_zone = \"+08:00\"", "time_zone = \"+00:00\"");
    let insert = "insert into oms_order (id, member_id, status, pay_amount, create_time)
                  values (106, 1, 0, 1, utc_timestamp() + interval 8 hour)";
    fixture.execute(insert).await;

    fixture
        .assert_fails_at(line, &["in the future", "probably \"+08:00\""])
        .await;

    fixture.restore_file();
    fixture.execute("delete from oms_order where id = 106").await;
}

async fn assert_reports_invalid_skus(fixture: &Fixture) {
    let set_sku = async |order: u32, sku: &str| {
        let update = format!("update oms_order_item set product_sku_id = {sku} where order_id = {order}");
        fixture.execute(&update).await;
    };

    set_sku(104, "999").await;
    fixture
        .assert_fails(&[
            "matched no row of the table pms_sku_stock for sku = 999, quantity = 1",
            "may_change",
        ])
        .await;

    set_sku(104, "null").await;
    fixture.assert_fails(&["`:sku` is null"]).await;
    set_sku(104, "201").await;

    // Order 102 is not due, so its changes are not printed, but its error is.
    set_sku(102, "null").await;
    fixture
        .assert_fails(&["order 102 cannot be closed", "`:sku` is null"])
        .await;
    set_sku(102, "201").await;
}

async fn assert_reports_myisam_tables(fixture: &Fixture) {
    fixture.execute("alter table pms_sku_stock engine = MyISAM").await;
    let expected = [
        "pms_sku_stock has the engine MyISAM",
        "alter table `mall`.`pms_sku_stock` engine = InnoDB",
    ];
    fixture.assert_fails(&expected).await;
    fixture.execute("alter table pms_sku_stock engine = InnoDB").await;

    let behind_trigger = "
        create table notes (sku bigint) engine = MyISAM;
        create trigger noted after update on pms_sku_stock for each row insert into notes values (new.id)";
    fixture.execute(behind_trigger).await;
    fixture.assert_fails(&["the table notes has the engine MyISAM"]).await;
    fixture.execute("drop trigger noted; drop table notes").await;

    let behind_view = "
        alter table ums_member engine = MyISAM;
        rename table ums_member to members;
        create view ums_member as select * from members";
    fixture.execute(behind_view).await;
    fixture.assert_fails(&["the table members has the engine MyISAM"]).await;
    fixture
        .execute("drop view ums_member; rename table members to ums_member; alter table ums_member engine = InnoDB")
        .await;
}

async fn assert_reports_read_only_server(fixture: &Fixture) {
    fixture.execute("set global read_only = 1").await;
    fixture.assert_fails(&["read-only", "primary"]).await;
    fixture.execute("set global read_only = 0").await;
}

/// The global settings stay in effect, so the later phases also prove that the row limit is ignored.
async fn assert_ignores_global_sql_mode(fixture: &mut Fixture) {
    fixture
        .execute("set global sql_mode = 'ANSI_QUOTES', global sql_select_limit = 1")
        .await;

    let line = fixture.edit("update pms_sku_stock set", r#"update \"pms_sku_stock\" set"#);
    fixture.assert_fails_at(line, &["syntax"]).await;
    fixture.restore_file();
}

async fn assert_reports_locked_row(fixture: &Fixture) {
    let query = "select id from pms_sku_stock where id = 201 for update";
    let _lock = fixture.shop.lock_rows(query).await;

    fixture
        .assert_fails(&["order 101 cannot be closed", "another transaction has locked the row"])
        .await;
}

async fn assert_reports_duplicate_id(fixture: &Fixture) {
    let duplicate_order = "
        alter table oms_order modify id bigint not null, drop primary key, add key (id);
        insert into oms_order select * from oms_order where id = 101";
    fixture.execute(duplicate_order).await;

    fixture
        .assert_fails(&["order 101 cannot be closed", "two rows with this ID"])
        .await;
}

async fn assert_reports_lack_of_pending_orders(fixture: &Fixture) {
    fixture.execute("update oms_order set status = 4").await;
    fixture.assert_fails(&["no order is waiting", "without paying"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_that_a_slow_trial_leaves_open_need_not_meet_cancelled() {
    let mut fixture = Fixture::open("mall").await;
    fixture.edit(
        "use_integration as points",
        "use_integration as points, sleep(0.11) as pause",
    );

    let (code, text) = fixture.check(&[]).await;
    assert_eq!(code, Some(0), "{text}");
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_printed_grants_fix_missing_privileges() {
    let fixture = Fixture::open("mall").await;
    fixture
        .execute("create user 'overdue'@'127.0.0.1'; grant select on mall.oms_order to 'overdue'@'127.0.0.1'")
        .await;
    let url = fixture.shop.url().replace("root@", "overdue@");

    let (code, text) = fixture.check_as(&url, &[]).await;
    assert_eq!(code, Some(1), "{text}");
    let grants: Vec<&str> = text
        .lines()
        .map(str::trim)
        .filter(|line| line.starts_with("grant "))
        .collect();
    assert!(
        grants.contains(&"grant select, update on `mall`.`pms_sku_stock` to 'overdue'@'127.0.0.1';"),
        "{text}"
    );
    assert!(
        grants.contains(&"grant select on `mall`.`oms_order_item` to 'overdue'@'127.0.0.1';"),
        "{text}"
    );

    fixture.execute(&grants.concat()).await;
    let (code, text) = fixture.check_as(&url, &[]).await;
    assert_eq!(code, Some(0), "{text}");
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn init_recognizes_a_known_shop_and_otherwise_guesses_from_the_tables() {
    let fixture = Fixture::open("litemall").await;
    let init = async || {
        let output = fixture.world.run_cli(&["shop", "init", &fixture.shop.url()]).await;
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };

    let text = init().await;
    assert!(text.contains(&format!("url = \"{}\"", fixture.shop.url())), "{text}");
    assert_contains_all(&text, &["table = \"litemall_order\"", "order_status = 103"]);

    // The same tables under other names.
    fixture
        .execute(
            "rename table litemall_order to store_order,
                          litemall_order_goods to store_order_goods,
                          litemall_goods_product to store_sku;
             drop table litemall_coupon_user",
        )
        .await;
    let text = init().await;
    let expected = [
        "table = \"store_order\"",
        "number = \"order_sn\"",
        "waiting = \"order_status = … and deleted = 0\"",
        "101 (2×)",
        "created = \"add_time\"",
        "paid = \"pay_time is not null\"",
        "from `store_order_goods` where order_id in (:orders)",
        "store_sku.number: 0, 7",
    ];
    assert_contains_all(&text, &expected);

    // A keyword as a name, and a primary key of two columns.
    fixture
        .execute(
            "rename table store_order to `order`; alter table `order` change add_time placed_at datetime;
             alter table store_sku modify id int not null, drop primary key, add primary key (goods_id, id)",
        )
        .await;
    let text = init().await;
    let expected = ["table = \"order\"", "created = \"placed_at\"", "store_sku.number: "];
    assert_contains_all(&text, &expected);

    // Without an order table, all tables are listed.
    fixture.execute("drop table `order`").await;
    let text = init().await;
    assert_contains_all(&text, &["# Tables of the database: ", "store_sku"]);
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn gateways_and_payment_statements_are_checked_too() {
    let mut fixture = Fixture::open("mall").await;

    fixture.edit("unqueried_gateways = [\"alipay\"]", "");
    let expected = [
        "\"alipay\", which is not configured here",
        "unqueried_gateways = [\"alipay\"]",
    ];
    fixture.assert_fails(&expected).await;

    for (set, expected) in [
        ("status = 1", "order 101 does not meet `paid` after its payment"),
        (
            "status = 1, payment_time = :paid_on",
            "there is no parameter `:paid_on`",
        ),
        ("status = 1, payment_time = :paid_at, pay_typ = 1", "pay_typ"),
    ] {
        let sections = format!("[payment]\nset = \"{set}\"\n\n[close]\n");
        fixture.file = fixture.original_file.replace("[close]\n", &sections);

        let (code, text) = fixture.check(&[]).await;
        assert_ne!(code, Some(0), "{text}");
        assert_contains_all(&text, &["line 21: ", expected]);
    }

    // Without the misspelled column, the last variant is valid.
    fixture.file = fixture.file.replace("pay_typ = 1", "order_type = 0");
    let (code, text) = fixture.check(&["101"]).await;
    assert_eq!(code, Some(0), "{text}");
    assert!(text.contains("is recorded as paid as"), "{text}");
    assert!(text.contains("payment_time"), "{text}");
    fixture.close().await;
}

//! `overdue shop check` names each mistake with the line of the file and the cure, and changes nothing.

use tests::World;

use crate::shop::Shop;

/// Shop with a file that a test changes.
struct Bench {
    world: World,
    shop: Shop,
    file: String,
}

impl Bench {
    async fn open(name: &'static str) -> Self {
        let world = World::bare(&[]).await;
        let shop = Shop::open(&world, name).await;
        let file = std::fs::read_to_string(shop.file()).unwrap();
        Self { world, shop, file }
    }

    /// Replaces a text in the file. Returns the line on which it stands.
    fn edit(&mut self, from: &str, to: &str) -> usize {
        let position = self
            .file
            .find(from)
            .unwrap_or_else(|| panic!("{from} is not in the file"));
        self.file.replace_range(position..position + from.len(), to);
        self.file[..position].matches('\n').count() + 1
    }

    /// Runs the check with this URL. Returns its exit code and what it prints.
    async fn check_as(&self, url: &str, ids: &[&str]) -> (Option<i32>, String) {
        let path = std::env::temp_dir().join(format!("overdue-{}.toml", self.world.vhost));
        std::fs::write(&path, &self.file).unwrap();
        let before = self.shop.tables().await;
        let mut command = self.world.command(&["shop", "check", path.to_str().unwrap()]);
        let output = command
            .args(ids)
            .env("OVERDUE_SHOP_DATABASE_URL", url)
            .output()
            .await
            .unwrap();
        std::fs::remove_file(&path).unwrap();
        assert_eq!(self.shop.tables().await, before, "a check changes nothing");
        let text = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8(text).unwrap())
    }

    /// Checks that the output has these texts, and the line if there is one.
    async fn finds(&self, line: Option<usize>, words: &[&str]) {
        let (code, text) = self.check_as(&self.shop.url(), &[]).await;
        assert_eq!(code, Some(1), "{text}");
        if let Some(line) = line {
            assert!(text.contains(&format!("line {line}: ")), "line {line} in {text}");
        }
        for word in words {
            assert!(text.contains(word), "{word} in {text}");
        }
    }

    async fn close(self) {
        self.world.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_changed_row_is_shown_like_a_difference() {
    let bench = Bench::open("yudao").await;
    let (code, text) = bench.check_as(&bench.shop.url(), &[]).await;
    assert_eq!(code, Some(0), "{text}");
    let squeezed = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        squeezed.contains("3 waiting (status 0), 2 paid (status 0, 10)"),
        "{squeezed}"
    );
    for row in [
        "product_sku 11 stock 8 -> 10",
        "+ trade_order_log",
        "content 到期未支付",
        "rolled back",
        "pay_order_extension",
    ] {
        assert!(squeezed.contains(row), "{row} in {text}");
    }
    let (code, text) = bench.check_as(&bench.shop.url(), &["1003", "1004", "9"]).await;
    assert_eq!(code, Some(1), "{text}");
    for found in [
        "not due before 2099",
        "order 1004 is not waiting",
        "there is no order 9",
    ] {
        assert!(text.contains(found), "{found} in {text}");
    }
    bench.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mistakes_in_the_file_are_named_with_their_lines() {
    let mut bench = Bench::open("mall").await;
    let whole = bench.file.clone();
    // The statement with the parameter is on the line after `rows`.
    let line = 1 + bench.edit("product_quantity as quantity", "product_quantity as pieces");
    bench.finds(Some(line), &["`:quantity`", "`rows`"]).await;
    bench.file.clone_from(&whole);
    for (from, to, words) in [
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
        let line = bench.edit(from, to);
        bench.finds(Some(line), words).await;
        bench.file.clone_from(&whole);
    }
    // These may be right, so they are only listed as not verified.
    for (from, to, words) in [
        (
            "use_status = 1 order by",
            "use_status = 7 order by",
            "the statement matched no row",
        ),
        ("use_integration > 0", "use_integration > 1000", "`rows` found nothing"),
    ] {
        let line = bench.edit(from, to);
        let (code, text) = bench.check_as(&bench.shop.url(), &[]).await;
        assert!(
            code == Some(0) && text.contains(&format!("line {line}: {words}")),
            "{text}"
        );
        bench.file.clone_from(&whole);
    }
    bench.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mistakes_in_the_database_are_named_with_their_cure() {
    let mut bench = Bench::open("mall").await;
    // The shop writes its times in Shanghai, and the file says something else.
    let line = bench.edit("time_zone = \"+08:00\"", "time_zone = \"+00:00\"");
    let order = "insert into oms_order (id, member_id, status, pay_amount, create_time) values (106, 1, 0, 1, utc_timestamp() + interval 8 hour)";
    bench.shop.execute(order).await;
    bench.finds(Some(line), &["in the future", "probably \"+08:00\""]).await;
    bench.edit("time_zone = \"+00:00\"", "time_zone = \"+08:00\"");
    bench.shop.execute("delete from oms_order where id = 106").await;

    bench
        .shop
        .execute("update oms_order_item set product_sku_id = 999 where order_id = 104")
        .await;
    bench
        .finds(None, &["matched no row, with the values 1, 999, 1", "may_change"])
        .await;
    bench
        .shop
        .execute("update oms_order_item set product_sku_id = null where order_id = 104")
        .await;
    bench.finds(None, &["`:sku` is null"]).await;
    bench
        .shop
        .execute("update oms_order_item set product_sku_id = 201 where order_id = 104")
        .await;
    // The changes of this order are not printed, because it is not due.
    bench
        .shop
        .execute("update oms_order_item set product_sku_id = null where order_id = 102")
        .await;
    bench
        .finds(None, &["order 102 cannot be closed", "`:sku` is null"])
        .await;
    bench
        .shop
        .execute("update oms_order_item set product_sku_id = 201 where order_id = 102")
        .await;

    bench.shop.execute("alter table pms_sku_stock engine = MyISAM").await;
    bench
        .finds(
            None,
            &[
                "pms_sku_stock has the engine MyISAM",
                "alter table `mall`.`pms_sku_stock` engine = InnoDB",
            ],
        )
        .await;
    bench.shop.execute("alter table pms_sku_stock engine = InnoDB").await;
    // Behind a view or a trigger, as well.
    bench
        .shop
        .execute(
            "create table notes (sku bigint) engine = MyISAM;
             create trigger noted after update on pms_sku_stock for each row insert into notes values (new.id)",
        )
        .await;
    bench.finds(None, &["the table notes has the engine MyISAM"]).await;
    bench
        .shop
        .execute(
            "drop trigger noted; drop table notes; alter table ums_member engine = MyISAM;
             rename table ums_member to members; create view ums_member as select * from members",
        )
        .await;
    bench.finds(None, &["the table members has the engine MyISAM"]).await;
    bench
        .shop
        .execute("drop view ums_member; rename table members to ums_member")
        .await;
    bench
        .shop
        .execute("alter table ums_member engine = InnoDB; set global read_only = 1")
        .await;
    bench.finds(None, &["read-only", "primary"]).await;
    bench
        .shop
        .execute("set global read_only = 0, global sql_mode = 'ANSI_QUOTES', global sql_select_limit = 1")
        .await;
    let line = bench.edit("update pms_sku_stock set", "update \\\"pms_sku_stock\\\" set");
    bench.finds(Some(line), &["syntax"]).await;
    bench.edit("update \\\"pms_sku_stock\\\" set", "update pms_sku_stock set");

    let held = bench
        .shop
        .hold("select id from pms_sku_stock where id = 201 for update")
        .await;
    bench
        .finds(
            None,
            &["order 101 cannot be closed", "another transaction holds the row"],
        )
        .await;
    drop(held);

    bench
        .shop
        .execute("alter table oms_order modify id bigint not null, drop primary key, add key (id)")
        .await;
    bench
        .shop
        .execute("insert into oms_order select * from oms_order where id = 101")
        .await;
    bench
        .finds(None, &["order 101 cannot be closed", "two rows with this ID"])
        .await;
    bench.shop.execute("update oms_order set status = 4").await;
    bench.finds(None, &["no order is waiting", "without paying"]).await;
    bench.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_rights_are_printed_as_statements_that_suffice() {
    let bench = Bench::open("mall").await;
    bench
        .shop
        .execute("create user 'overdue'@'127.0.0.1'; grant select on mall.oms_order to 'overdue'@'127.0.0.1'")
        .await;
    let url = bench.shop.url().replace("root@", "overdue@");
    let (code, text) = bench.check_as(&url, &[]).await;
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
    bench.shop.execute(&grants.concat()).await;
    let (code, text) = bench.check_as(&url, &[]).await;
    assert_eq!(code, Some(0), "{text}");
    bench.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_begins_with_that_of_a_known_shop_or_with_the_tables_found() {
    let bench = Bench::open("litemall").await;
    let init = async || {
        let output = bench.world.overdue(&["shop", "init", &bench.shop.url()]).await;
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let text = init().await;
    assert!(text.contains(&format!("url = \"{}\"", bench.shop.url())), "{text}");
    assert!(
        text.contains("table = \"litemall_order\"") && text.contains("order_status = 103"),
        "{text}"
    );
    // The same tables under other names.
    bench
        .shop
        .execute(
            "rename table litemall_order to store_order, litemall_order_goods to store_order_goods, litemall_goods_product to store_sku;
             drop table litemall_coupon_user",
        )
        .await;
    let text = init().await;
    for guess in [
        "table = \"store_order\"",
        "waiting = \"order_status = … and deleted = 0\"",
        "101 (2×)",
        "created = \"add_time\"",
        "paid = \"pay_time is not null\"",
        "from `store_order_goods` where order_id in (:orders)",
        "store_sku.number: 0, 7",
    ] {
        assert!(text.contains(guess), "{guess} in {text}");
    }
    // A keyword as a name, and a primary key of two columns.
    bench
        .shop
        .execute(
            "rename table store_order to `order`; alter table `order` change add_time placed_at datetime;
             alter table store_sku modify id int not null, drop primary key, add primary key (goods_id, id)",
        )
        .await;
    let text = init().await;
    for guess in ["table = \"order\"", "created = \"placed_at\"", "store_sku.number: "] {
        assert!(text.contains(guess), "{guess} in {text}");
    }
    bench.shop.execute("drop table `order`").await;
    let text = init().await;
    assert!(
        text.contains("# Tables of the database: ") && text.contains("store_sku"),
        "{text}"
    );
    bench.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn payments_are_examined_as_well_as_closes() {
    let mut bench = Bench::open("mall").await;
    let whole = bench.file.clone();
    bench.edit("unqueried_gateways = [\"alipay\"]", "");
    bench
        .finds(
            None,
            &[
                "\"alipay\", which is not configured here",
                "unqueried_gateways = [\"alipay\"]",
            ],
        )
        .await;
    for (set, words) in [
        ("status = 1", "order 101 does not meet `paid` after its payment"),
        (
            "status = 1, payment_time = :paid_on",
            "there is no parameter `:paid_on`",
        ),
        ("status = 1, payment_time = :paid_at, pay_typ = 1", "pay_typ"),
    ] {
        bench.file = whole.replace("[close]\n", &format!("[payment]\nset = \"{set}\"\n\n[close]\n"));
        let path = "line 19: ";
        let (code, text) = bench.check_as(&bench.shop.url(), &[]).await;
        assert!(code != Some(0) && text.contains(path) && text.contains(words), "{text}");
    }
    bench.file = bench.file.replace("pay_typ = 1", "order_type = 0");
    let (code, text) = bench.check_as(&bench.shop.url(), &["101"]).await;
    assert!(
        code == Some(0) && text.contains("is recorded as paid as") && text.contains("payment_time"),
        "{text}"
    );
    bench.close().await;
}

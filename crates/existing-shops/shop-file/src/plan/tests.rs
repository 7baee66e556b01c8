//! Plans are written as their operations in sequence. Parentheses enclose a stage that runs order by order; all other
//! operations are batched.

use super::*;
use crate::catalog::{Column, Index, KeyType, Table, TableName, Triggers};
use crate::file::ShopFile;

const ITEMS: &str = "select order_id, sku, n from items where order_id in (:orders)";
const RESTOCK: &str = "update skus set stock = stock + :n where id = :sku";
const SEQUENTIAL: &str = "(rows set change) verify";

fn catalog() -> Catalog {
    Catalog::from([
        (TableName::unqualified("orders"), table(&["status", "parent"])),
        (TableName::unqualified("items"), table(&["order_id", "sku", "n"])),
        (TableName::unqualified("skus"), table(&["stock", "price"])),
        (TableName::unqualified("log"), table(&["n"])),
    ])
}

/// Returns a table with these columns, the primary key `id`, a unique string `code`, and a generated column `worth`.
fn table(columns: &[&str]) -> Table {
    let names = [columns, &["id", "code", "worth"]].concat();

    Table {
        triggers: Triggers::Absent,
        columns: names.into_iter().map(column).collect(),
        indexes: vec![unique_index("id"), unique_index("code")],
        ..Table::default()
    }
}

fn column(name: &str) -> Column {
    let key_type = match name {
        "code" => KeyType::Text("binary".into()),
        _ => KeyType::Integer,
    };

    Column {
        name: name.to_owned(),
        key_type: Some(key_type),
        is_derived: name == "worth",
        ..Column::default()
    }
}

fn unique_index(column: &str) -> Index {
    Index {
        is_primary: column == "id",
        is_unique: true,
        columns: vec![column.to_owned()],
    }
}

/// Returns the plan for a close with one step.
fn plan_with(catalog: &Catalog, rows: &str, changes: &[&str]) -> String {
    let text = format!(
        "[orders]
         table = 'orders'
         id = 'id'
         waiting = 'status = 0'
         paid = 'status = 1'
         created = 'at'
         minutes = 1
         amount_minor = '1'
         currency = 'CNY'

         [close]
         set = 'status = 2'

         [[close.step]]
         rows = {rows:?}
         must_change = {changes:?}"
    );
    let file = ShopFile::parse("shop.toml", &text).unwrap();

    let plan = Plan::batched(file.close.statements().unwrap(), catalog);
    plan.stages.iter().map(describe_stage).collect::<Vec<_>>().join(" ")
}

fn describe_stage(stage: &Stage) -> String {
    let label = |operation: &Operation| match operation {
        Operation::Rows { .. } => "rows",
        Operation::Set => "set",
        Operation::Change { .. } => "change",
        Operation::Verify => "verify",
    };
    let labels = stage.operations().iter().map(label).collect::<Vec<_>>().join(" ");

    match stage {
        Stage::PerOrder { .. } => format!("({labels})"),
        Stage::Batched(_) | Stage::Combined(..) => labels,
    }
}

fn plan(rows: &str, changes: &[&str]) -> String {
    plan_with(&catalog(), rows, changes)
}

#[test]
fn independent_queries_and_updates_by_key_are_batched() {
    for rows in [
        ITEMS,
        "SELECT I.`Order_Id`, sku, n FROM items I WHERE (n > 0 or n < 0) AND order_id IN (:orders) ORDER BY n -- x",
        "select order_id, sku, sum(n) as n from items where order_id in (:orders) group by order_id, sku",
        "select order_id, sku, price n from items join skus s on s.id = sku where order_id in (:orders)",
        "select o.id order_id, sku, status n from orders o join items on order_id = o.id where o.id in (:orders)",
    ] {
        assert_eq!(plan(rows, &[RESTOCK]), "rows set change verify", "{rows}");
    }
}

#[test]
fn queries_whose_rows_span_orders_run_per_order() {
    for rows in [
        "select order_id from items where order_id in (:orders) limit 1",
        "select order_id from items where order_id in (:orders) fetch first 1 rows only",
        "select order_id, sum(n) n from items where order_id in (:orders)",
        "select order_id from items where order_id in (:orders) group by sku",
        "select order_id, sum(n) over () n from items where order_id in (:orders) group by order_id",
        "select order_id from items where order_id in (:orders) and sku not in (:orders)",
        "select order_id from items where order_id in (:orders) and n = 1 || n = 2",
        "select order_id from items where order_id in (:orders) and n = 1 xor n = 2",
        "select order_id from items where order_id in (:orders) union select 1",
        "select order_id from items where not order_id in (:orders)",
        "select sku as order_id from items where order_id in (:orders)",
        "select code as order_id from items where code in (:orders)",
        "select b.order_id from items a join items b on a.sku = b.sku where a.order_id in (:orders)",
    ] {
        assert_eq!(plan(rows, &[RESTOCK]), "(rows) set change verify", "{rows}");
    }
}

#[test]
fn other_changes_get_a_statement_per_row() {
    for change in [
        "update skus set stock = 1 where id = :sku limit 1",
        "update skus set stock = 1 where id = :sku + 1",
        "update skus set stock = 1 where price = :sku",
        "update skus set stock = 1 where id = :sku and stock = 0 || id = 1",
        "update skus set stock = 1 where stock between 1 and id = :sku",
        "update skus set stock = :SKU where id = :sku",
        "update skus set ID = id + 1 where id = :sku",
        "update skus set code = :n where id = :sku",
        "update skus set stock = (select max(stock) from skus) where id = :sku",
        "update skus s join log on log.id = s.price set n = n + 1 where s.id = :sku",
        "update skus use index (other) set stock = 1 where id = :sku",
        "update ignore skus set stock = 1 where id = :sku",
        "delete from skus where id = :sku",
    ] {
        assert_eq!(plan(ITEMS, &[change]), "rows set (change) verify", "{change}");
    }
}

#[test]
fn a_query_stays_with_the_change_whose_column_it_reads() {
    for column in ["stock", "`STOCK`", "s.worth", "s.*", "(select max(stock) from skus)"] {
        let rows =
            format!("select order_id, {column} from items join skus s on s.id = sku where order_id in (:orders)");
        assert_eq!(plan(&rows, &[RESTOCK]), SEQUENTIAL, "{column}");
    }

    let parent =
        "select o.id order_id, p.status from orders o join orders p on p.id = o.parent where o.id in (:orders)";
    assert_eq!(plan(parent, &[RESTOCK]), "(rows set) change verify");
}

#[test]
fn dependent_changes_stay_together() {
    for second in [
        "insert into log select stock from skus where id = :sku",
        "update skus set price = :n",
    ] {
        assert_eq!(
            plan(ITEMS, &[RESTOCK, second]),
            "rows set (change change) verify",
            "{second}"
        );
    }
}

#[test]
fn changes_within_the_rows_of_one_order_do_not_conflict() {
    let rows = "select order_id, id as item, sku from items where order_id in (:orders) and n > 0";

    assert_eq!(
        plan(rows, &["update items set n = 0 where id = :item"]),
        "rows set change verify"
    );
    assert_eq!(
        plan(rows, &["delete from items where order_id = :order_id"]),
        "rows set (change) verify"
    );
    assert_eq!(plan(rows, &["update items set n = 0 where id = :sku"]), SEQUENTIAL);
    assert_eq!(
        plan(rows, &["update items set order_id = order_id + 1 where id = :item"]),
        SEQUENTIAL
    );
}

#[test]
fn opaque_sql_prevents_all_batching() {
    for value in [
        "f()",
        "shop.abs(1)",
        "last_insert_id()",
        "@n",
        "@`n`",
        "1 /*! + 1 */",
        "next value for s",
    ] {
        let change = format!("update skus set stock = {value} where id = :sku");
        assert_eq!(plan(ITEMS, &[&change]), "(rows set change verify)", "{value}");
    }
}

#[test]
fn views_triggers_and_cascades_prevent_all_batching() {
    let skus = &catalog()[&TableName::unqualified("skus")];

    for table in [
        Table {
            may_be_view: true,
            ..skus.clone()
        },
        Table {
            triggers: Triggers::Present,
            ..skus.clone()
        },
        Table {
            triggers: Triggers::Hidden,
            ..skus.clone()
        },
        Table {
            cascades_deletes: true,
            ..skus.clone()
        },
    ] {
        let mut catalog = catalog();
        catalog.insert(TableName::unqualified("skus"), table);

        let plan = plan_with(&catalog, ITEMS, &[RESTOCK, "delete from log where id = :n"]);
        assert_eq!(plan, "(rows set change change verify)");
    }
}

#[test]
fn a_qualified_column_counts_only_for_its_own_table() {
    for (column, is_sequential) in [("i.worth", false), ("s.worth", true), ("worth", true)] {
        let rows = format!(
            "select order_id, sku, {column} as n from items i join skus s on s.id = sku where order_id in (:orders)"
        );
        assert_eq!(
            plan_with(&catalog(), &rows, &[RESTOCK]) == SEQUENTIAL,
            is_sequential,
            "{column}"
        );
    }
}

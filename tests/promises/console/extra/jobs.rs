//! Support staff find a payment, resolve a missed one and return a wrong amount. `jobs.mjs` drives the browser.

use gateway_sim::State;
use serde_json::json;
use tests::eventually;
use tokio::net::TcpListener;

use super::browser::run_script;
use super::sample_shop::{SampleShop, trade_no};
use crate::console::stage::OPERATOR;

#[tokio::test(flavor = "multi_thread")]
async fn each_job_takes_at_most_three_clicks_in_both_languages() {
    let shop = SampleShop::open().await;

    for (locale, [paid, missed, short]) in [("en-GB", [1, 2, 3]), ("zh-CN", [4, 5, 6])] {
        shop.prepare_calls(paid, missed, short).await;
        let back_office = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let jobs = json!({
            "locale": locale,
            "paid": shop.numbers(paid),
            "missed": shop.numbers(missed),
            "short": shop.numbers(short),
            "shopPort": back_office.local_addr().unwrap().port(),
        });

        let variables = [("CONSOLE_JOBS", jobs.to_string())];
        let mark_as_paid = async {
            let _request = back_office.accept().await.unwrap();
            shop.mark_as_paid(missed).await;
        };
        tokio::join!(
            run_script("jobs.mjs", &shop.console, OPERATOR, &[], &variables),
            mark_as_paid
        );

        let state = |id| shop.simulator.ledger().trade(&trade_no(id)).unwrap().state;
        eventually("the wrong amount is refunded", async || state(short) == State::Refunded).await;
        assert_eq!([state(paid), state(missed)], [State::Paid; 2]);

        let open = "select count(*) from refunds where state = 'needs_person'";
        assert_eq!(shop.world.query_i64(open).await, 0);
    }

    shop.close().await;
}

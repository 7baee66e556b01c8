//! Texts of the search results.

use helpdesk::texts;

texts! {
    title: "Search results", "搜索结果";
    several:
        "Several orders have this number. Confirm the order with the customer.",
        "有多个订单与该单号匹配，请与顾客核对。";
    only_id:
        "Only an internal ID matches, and customers do not see that. Compare the order number with the customer's.",
        "只有内部 ID 匹配，而顾客看不到内部 ID。请与顾客核对完整的订单号。";
    gateways_not_queried:
        "The search does not query gateways. If a transaction ID finds nothing, search for the customer's order.",
        "搜索不会查询支付网关。如果按交易号搜不到，请改用顾客的订单号。";
    by_prefix: "Orders whose ID begins with this text", "ID 以此开头的订单";
    decide: "Decide on the payment", "去处理这笔支付";
    all_orders: "All orders", "全部订单";
}

//! Texts of the dry run's report.

use helpdesk::texts;

texts! {
    help:
        "What Overdue would have done, compared with what your shop did. `overdue watch --limit 1000` lists more \
         orders.",
        "Overdue 本应执行的操作与商城实际操作的对比。`overdue watch --limit 1000` 可列出更多订单。";
    never:
        "This deployment has had no dry run. `overdue watch start` begins one, and stops the closing of orders.",
        "此部署尚未试运行过。`overdue watch start` 可开始试运行，期间 Overdue 不再关闭订单。";
    started: "Start of the dry run:", "试运行开始：";
    ended: "Switch to closing:", "正式启用：";

    finds: "Does it find all orders?", "能否找到所有订单？";
    pending(seen, in_shop, with_timeout):
        "Pending orders seen: {seen}. In the shop: {in_shop}. With a timeout in the outbox or a message: \
         {with_timeout}.",
        "已发现的待支付订单：{seen}。商城中的总数：{in_shop}。有过超时消息的：{with_timeout}。";
    seen(count): "Orders seen in all: {count}.", "累计发现订单：{count} 个。";

    closes: "What would it close, and when?", "会关闭哪些订单，何时关闭？";
    would_close(count): "Overdue would have closed: {count}.", "Overdue 本应关闭：{count} 个。";
    also_closed(count): "Of these, your own job closed: {count}.", "其中商城自己的任务关闭了：{count} 个。";
    closed_first(count):
        "Closed by your job before Overdue had decided: {count}.",
        "Overdue 做出决定前已被商城任务关闭：{count} 个。";
    delays(p50, p99, max):
        "Time after the deadline: p50 {p50}, p99 {p99}, at most {max}.",
        "截止后的时间：p50 {p50}，p99 {p99}，最长 {max}。";

    differs: "Where do the two differ?", "两者有何不同？";
    never_closed(count): "Never closed by your job: {count}", "商城任务从未关闭：{count} 个";
    closed_although_paid(count):
        "Closed by your job although the customer had paid: {count}",
        "顾客已支付却被商城任务关闭：{count} 个";
    paid_after_close(count): "Paid after your job had closed them: {count}", "商城任务关闭之后才支付：{count} 个";
    cancelled_with_payment(count):
        "Ended by their deadline, usually cancelled by the customer, and with a payment: {count}",
        "到期前已结束（通常由顾客取消）且有付款：{count} 个";
    paid_around_close(count): "Closed and paid in an unknown sequence: {count}", "已关闭且有付款、先后不明：{count} 个";
    paid_afterwards(count):
        "Paid after Overdue would have closed them: {count}",
        "在 Overdue 本应关闭之后才支付：{count} 个";
    missed_payments(count):
        "Paid at the gateway and still pending in your shop: {count}",
        "支付网关已收款但商城仍待支付：{count} 个";
    without_timeout(count): "Due without a message: {count}", "到期时没有消息：{count} 个";
    would_park(count): "Would be parked, or need attention: {count}", "将转为异常消息或待处理问题：{count} 个";
    unanswered(count): "Without a usable response from the gateway: {count}", "支付网关没有有效响应：{count} 个";
    undecided(count): "Without a decision: {count}", "尚无决定：{count} 个";
    in_shop: "In your shop", "商城中的状态";
    deleted: "deleted", "已删除";
    details: "Payment or problem", "支付或问题";
    late_by(duration): "{duration} after the deadline", "截止后 {duration}";

    misses: "Did your shop miss payments?", "商城是否漏记了付款？";
    none_missed: "None was observed.", "未观察到漏记的付款。";
    missed(count, amounts): "Missed payments: {count}, {amounts} in total.", "漏记的付款：{count} 笔，合计 {amounts}。";
    missed_recorded(count): "Recorded later by your shop: {count}.", "商城后来已入账：{count} 笔。";
    missed_ended(count): "Order ended unpaid: {count}.", "订单以未支付状态结束：{count} 笔。";
    missed_waiting(count): "Order still pending when last read: {count}.", "最后一次读取时订单仍待支付：{count} 笔。";
    waits(p50, max): "Customers waited at least {p50} (p50) to {max}.", "顾客至少等待了 {p50}（p50）至 {max}。";
    missed_limit:
        "Not counted: orders that stopped waiting before the next early query or their deadline.",
        "在下一次提前查询或截止时间之前已不再待支付的订单不计入。";

    stock: "Would the stock be right?", "库存是否正确？";
    row: "Row", "行";
    column: "Column", "列";
    change: "Change by a close", "关闭带来的变化";
    no_items: "The sampled orders have no items.", "抽样订单没有商品。";
    no_sample: "No sampled order would close.", "没有将被关闭的抽样订单。";
    stock_in_service:
        "Your service changes the stock. Test it with `overdue shop verify`.",
        "库存由商城服务更改，请用 `overdue shop verify` 测试。";
    stock_in_hook:
        "Your hook changes the stock. Test it with `overdue shop test-hook`.",
        "库存由商城钩子更改，请用 `overdue shop test-hook` 测试。";
    sample_failed: "No close could be tried. The findings below give the reason.", "无法试关订单，原因见下方。";

    switch: "Overdue orders at the switch", "正式启用时的超时订单";
    switch_now(recent, older):
        "Due in the last hour, would close immediately: {recent}. Older, would wait for your decision: {older}.",
        "最近一小时内到期、将立即关闭：{recent} 个。更早到期、将等待人工决定：{older} 个。";
    no_refunds: "No payment from before the switch is refunded automatically.", "正式启用之前的付款不会自动退款。";
    switched(recent, older):
        "Due in the hour before, closed immediately: {recent}. Older, waited for your decision: {older}.",
        "正式启用前一小时内到期、已立即关闭：{recent} 个。更早到期、等待人工决定：{older} 个。";
    own_timeout: "To turn off your own timeout:", "停用商城自带超时任务的方法：";

    stops: "What would stop it?", "有哪些障碍？";
    needs_confirmation:
        "Paid orders have no payment at their gateway, probably because of another merchant account. Going live needs \
         a confirmation of that.",
        "部分已付款订单在支付网关查不到付款，可能使用了另一个商户账号。正式启用时需要对此单独确认。";
    no_blockers: "Ready to go live: no blockers found.", "可以正式启用，没有发现障碍。";
    blockers: "Fix these blockers before going live.", "正式启用前，请先解决以下问题。";
}

//! The fixed labels of the pages, in English and Chinese. Templates read them as `layout.texts.NAME()`.

use helpdesk::texts;

texts! {
    // Frame of every page.
    home: "Home", "首页";
    attention: "Needs attention", "待处理";
    refunds: "Refunds", "退款记录";
    reconciliation: "Reconciliation", "对账";
    reports: "Reports", "报告";
    system: "System", "系统";
    overview: "Overview", "概览";
    lanes: "Lanes and queues", "延迟队列及其他队列";
    orders: "Orders", "订单";
    parked: "Parked messages", "异常消息";
    gateways: "Gateways and webhooks", "支付网关与 Webhook";
    processes: "Processes", "进程";
    pause: "Pause", "暂停关单";
    timers: "Timers", "定时器";
    doctor: "Doctor", "诊断";
    audit: "Audit", "数据校验";
    actions: "Operator actions", "操作记录";
    skip: "Skip to content", "跳到正文";
    navigation: "Pages", "页面";
    subpages: "Pages of this section", "本栏目的页面";
    find_order: "Find an order", "查找订单";
    find_by: "Order, transaction or refund number", "订单号、交易号或退款单号";
    find_button: "Search", "搜索";
    statement_count(count): "Statements: {count}", "共 {count} 项。";
    time_zone(zone): "Time zone: {zone}", "时区：{zone}";
    language: "Language", "语言";
    refresh: "Refresh", "刷新";
    refresh_every: "Refresh every", "刷新间隔";
    refresh_off: "off", "关闭";
    seconds_short(seconds): "{seconds} s", "{seconds} 秒";
    user_and_role(user, role): "Operator: {user} ({role})", "操作员：{user}（{role}）";
    may_look: "look", "只读";
    may_act: "act", "可操作";
    as_of: "As of", "数据时间：";
    no_response: "The server does not respond. This page shows old data.", "服务器无响应，当前显示的是旧数据。";
    outage_database: "No response from the database", "数据库无响应";
    outage_broker: "No response from RabbitMQ", "RabbitMQ 无响应";
    outage_shop:
        "The shop's database is failing; no orders close until it recovers",
        "商城数据库出现故障，恢复之前不会关闭任何订单";
    effects: "Probable effects", "可能的影响";
    effect(text): "Probable effect: {text}", "可能的影响：{text}";
    outage_since: "since", "始于";
    outage_shown: "This page shows data from", "当前显示的数据来自";
    outage_no_data: "No earlier data is available.", "没有更早的数据。";
    load_failed: "Cannot load this data.", "无法加载这些数据。";
    technical_detail: "Technical details", "技术详情（英文）";
    only_local:
        "No users are configured, so this console is available only on the machine that runs it.",
        "尚未配置用户，只能在运行本控制台的机器上访问。";
    not_found_title: "Page not found", "页面不存在";
    not_found: "No page has this address. Choose one from the menu.", "该地址没有对应的页面，请从菜单中选择。";
    denied_title: "Access denied", "拒绝访问";
    failed_title: "Action failed", "操作失败";
    login_required: "User name and password are required.", "需要用户名和密码。";
    too_many_attempts:
        "Too many failed logins from this address. Wait a minute.",
        "此地址登录失败次数过多，请一分钟后再试。";
    back: "Back", "返回";
    more: "More", "更多";
    none: "None", "无";
    not_known: "Unknown", "未知";
    or_more(count): "{count} or more", "{count} 以上";
    ago(duration): "{duration} ago", "{duration}前";
    in_time(duration): "in {duration}", "{duration}后";
    why_disabled: "This action requires the role act.", "此操作需要 act 角色。";
    why_no_broker:
        "RabbitMQ is not configured for this process (OVERDUE_AMQP_URL).",
        "本进程未配置 RabbitMQ（OVERDUE_AMQP_URL）。";
    note: "Note", "备注";
    note_help: "The note is recorded with your name.", "备注将与用户名一起记录。";
    reason: "Reason", "原因";
    state: "State", "状态";
    since: "since", "始于";
    problem: "Problem", "问题";
    advice: "Recommended action", "处理建议";
    count: "Count", "数量";
    detail: "Details", "详情";
    at: "Time", "时间";
    operator: "Operator", "操作员";
    object: "Object", "对象";

    // System.
    no_problems: "No problems in the system", "系统运行正常";
    problem_count(count): "Problems: {count}", "发现 {count} 个问题";
    unknown_now: "State unknown", "状态未知";
    lateness: "Lateness", "关单延迟";
    lateness_help:
        "Time from an order's deadline to its close, by the database's clock. p50 and p99 are upper bounds.",
        "从支付截止时间到订单关闭的时长，以数据库时钟为准。p50 和 p99 为上界。";
    span: "Period", "时段";
    span_1: "this minute and the last", "本分钟与上一分钟";
    span_5: "last 5 minutes", "最近 5 分钟";
    span_60: "last 60 minutes", "最近 60 分钟";
    closed: "Closed", "已关闭";
    per_second: "Per second", "每秒";
    p50: "p50", "p50";
    p99: "p99", "p99";
    max: "Max", "最大值";
    work: "Pending", "等待中的任务";
    due_in_minutes: "Orders due within 5 minutes", "5 分钟内到期的订单";
    due_in_an_hour: "Orders due within an hour", "一小时内到期的订单";
    timers_due: "Timers due within an hour", "一小时内到期的定时器";
    outbox_timeouts: "Timeouts in the outbox", "发件箱中的超时消息";
    outbox_events: "Event rows in the outbox", "发件箱中的事件行";
    buffered_orders: "Orders buffered in memory until due", "内存中等待到期的订单";
    oldest: "oldest:", "最早：";

    // Queues.
    queue: "Queue", "队列";
    ttl: "TTL", "延迟时长";
    ready: "Ready", "就绪";
    unacked: "Unacked", "未确认";
    stuck: "Stuck", "滞留";
    stuck_help:
        "Stuck messages have expired, but the next queue has not confirmed them.",
        "滞留：消息已过期，但下一队列尚未确认。";
    consumers: "Consumers", "消费者";
    due_queues: "Due queues", "到期队列";
    lanes_ours: "Lanes of the relay", "relay 的延迟队列";
    lanes_foreign: "Lanes of other publishers", "其他发布方的延迟队列";
    endpoint_queues: "Webhook queues", "Webhook 队列";
    other_queues: "Other queues", "其他队列";
    empty_queues(count): "Empty queues: {count}", "空队列：{count}";
    by_management: "Source: RabbitMQ management API.", "数据来源：RabbitMQ 管理 API。";
    by_amqp:
        "Source: AMQP. Set OVERDUE_MANAGEMENT_URL to see unacked and stuck messages.",
        "数据来源：AMQP。设置 OVERDUE_MANAGEMENT_URL 后可查看未确认和滞留的消息。";
    no_broker:
        "RabbitMQ is not configured for this process: set OVERDUE_AMQP_URL or OVERDUE_MANAGEMENT_URL.",
        "本进程未配置 RabbitMQ：请设置 OVERDUE_AMQP_URL 或 OVERDUE_MANAGEMENT_URL。";

    // Orders.
    search: "Search", "搜索";
    matched_by: "Found by", "匹配项";
    overdue_now: "Pending past their deadline", "超时未关闭";
    all_overdue: "All overdue orders", "全部超时未关闭的订单";
    order_list: "Orders by deadline", "订单列表（按截止时间）";
    filter: "Filter", "筛选";
    filter_all: "all", "全部";
    filter_parked: "parked", "消息异常";
    filter_overdue: "overdue", "超时未关闭";
    filter_due_in_minutes: "due within 5 minutes", "5 分钟内到期";
    filter_due_in_an_hour: "due within an hour", "一小时内到期";
    filter_due_in_a_day: "due within a day", "一天内到期";
    sort: "Sort", "排序";
    latest_first: "latest first", "最晚在前";
    earliest_first: "earliest first", "最早在前";
    first_page: "First page", "第一页";
    previous_page: "Previous page", "上一页";
    page_of(page, last): "Page {page} of {last}", "第 {page} 页，共 {last} 页";
    next_page: "Next page", "下一页";
    list_of_parked(count):
        "Orders of the newest parked messages, up to {count} per reason.",
        "最新异常消息中的订单，每种原因最多 {count} 个。";
    list_from_service:
        "Your service has listed these orders, the earliest deadline first.",
        "这些订单由商城服务列出，截止时间最早的在前。";
    list_of_loaded:
        "Orders that Overdue has loaded from your service, usually at their deadline, in the state that they had \
         then.",
        "Overdue 已从商城服务读取的订单（通常在到期时读取），状态为读取时的状态。";
    list_of_found:
        "Orders that Overdue has found in your tables, in the state in which it last read them.",
        "Overdue 在商城数据表中发现的订单，状态为最近一次读取时的状态。";
    list_lacks_index:
        "Ended orders are not listed, because the table is large and lacks an index for them.",
        "未列出已结束的订单：数据表较大，且缺少所需索引。";
    deadline: "Deadline", "支付截止时间";
    amount: "Amount", "金额";
    order: "Order", "订单";
    pending: "pending", "待支付";
    paid: "paid", "已支付";
    cancelled: "cancelled", "已取消";
    unclassified: "unclassified", "未分类";
    order_closed: "closed", "已关闭";
    created_at: "Created", "创建时间";
    items: "Items", "商品";
    payments: "Payments", "支付记录";
    trade_no: "Trade number", "商户单号";
    transaction: "Transaction", "交易号";
    history: "Log", "日志";
    close_now: "Close now…", "立即关闭…";
    close_note: "Note on the close", "关单备注";
    close_help:
        "Closes the order as at its deadline: its gateway is queried first.",
        "与到期关闭相同：先向支付网关查单。";
    extend: "Extend deadline", "延长截止时间";
    extension: "Extension", "延长时长";
    minutes(count): "{count} minutes", "{count} 分钟";
    hours(count): "{count} hours", "{count} 小时";
    check_now: "Check now", "立即查单";

    // Parked messages.
    groups: "Reasons", "按原因汇总";
    first: "First", "首次";
    last: "Last", "最近";
    list: "All messages", "全部异常消息";
    requeue: "Requeue", "重新投递";
    drop: "Drop", "丢弃";
    restore: "Restore", "恢复";
    undo: "Undo", "撤销";
    show_dropped: "Dropped in the last 24 hours", "24 小时内丢弃";
    show_parked: "Parked", "待处理";
    message: "Message", "异常消息";
    times: "Occurrences", "出现次数";
    choose_all: "Select all on this page", "全选本页";
    choose(id): "Select message {id}", "选择异常消息 {id}";
    chosen_requeue: "Requeue selected", "重新投递所选";
    chosen_drop: "Drop selected", "丢弃所选";
    chosen_restore: "Restore selected", "恢复所选";
    filter_order: "Order or timer", "订单或定时器";
    routing_key: "Routing key", "路由键";
    attempts: "Attempts", "尝试次数";
    headers: "Headers", "消息头";
    properties: "Properties", "消息属性";
    body_text: "Body as text", "消息体（文本）";
    body_hex: "Body as bytes", "消息体（字节）";
    bytes_left_out(shown, total): "First {shown} of {total} bytes", "前 {shown} 字节，共 {total} 字节";
    unknown_message(id):
        "No parked message {id}. Requeued and dropped messages are deleted after a day.",
        "没有异常消息 {id}。重新投递或丢弃的异常消息会在一天后删除。";
    confirm_title: "Confirmation", "操作确认";
    confirm_requeue(count):
        "Messages to requeue: {count}. Their attempts are counted from zero.",
        "将重新投递的异常消息：{count}。尝试次数清零。";
    confirm_drop(count):
        "Messages to drop: {count}. You can restore them within 24 hours.",
        "将丢弃的异常消息：{count}。24 小时内可恢复。";
    confirm_restore(count): "Messages to restore: {count}.", "将恢复的异常消息：{count}。";
    confirm_cutoff(id):
        "Only messages up to number {id} are included, not those that arrive now.",
        "仅包含编号不大于 {id} 的异常消息，不含此后新增的消息。";
    nothing_chosen: "No messages are selected, or they were handled already.", "未选择异常消息，或所选消息已被处理。";
    progress(handled, total): "{handled} of {total}", "{handled} / {total} 条";
    message_parked: "parked", "待处理";
    message_requeued(operator): "requeued by {operator}", "由 {operator} 重新投递";
    message_dropped(operator): "dropped by {operator}", "由 {operator} 丢弃";

    // Gateways and webhooks.
    payment_gateways: "Payment gateways", "支付网关";
    webhook_endpoints: "Webhook endpoints", "Webhook 端点";
    gateway: "Gateway", "支付网关";
    endpoint: "Endpoint", "端点";
    call: "Call", "调用";
    circuit_closed: "no known failure", "未发现故障";
    circuit_failing: "failing", "调用失败";
    circuit_unreported: "not reported by any process", "没有进程报告";
    circuit_open: "failing, calls paused", "已熔断，暂停调用";
    endpoint_closed: "delivering", "正常投递";
    endpoint_open: "failing, deliveries paused", "已熔断，暂停投递";
    endpoint_stopped(operator): "stopped by {operator}", "已被 {operator} 停用";
    last_error: "Last error", "最近错误";
    next_probe: "Next probe", "下次探测";
    in_flight: "In flight", "进行中";
    probe_now: "Probe now", "立即探测";
    probe_help:
        "A probe starts within five seconds, with the next call of each process.",
        "探测在五秒内随各进程的下一次调用进行。";
    stop: "Stop", "停用";
    resume: "Resume", "恢复";
    default_gateway: "default", "默认";
    no_gateways: "No process has a payment gateway.", "没有进程配置支付网关。";
    no_endpoints: "No process delivers webhooks.", "没有进程投递 Webhook。";

    // Processes.
    host: "Host", "主机";
    pid: "PID", "PID";
    version: "Version", "版本";
    roles: "Roles", "角色";
    up: "Uptime", "运行时长";
    last_seen: "last heartbeat:", "最近心跳：";
    leads: "sweep leader", "执行兜底扫描";
    alive: "running", "运行中";
    silent: "no heartbeat", "无心跳";
    counters: "Counters since start", "启动以来计数";
    forget: "Remove", "移除";
    forget_help:
        "Removes a process that will not return, so that it is not reported as missing.",
        "移除不再恢复的进程，不再报告其缺失。";
    rescued: "Settled by the sweep, per hour", "兜底扫描处理量（按小时）";
    rescued_help:
        "Orders and timers of the last 24 hours whose message did not arrive in time.",
        "最近 24 小时内消息未按时到达的订单和定时器。";
    hour: "Hour", "小时";
    no_processes: "No heartbeats in the last hour.", "最近一小时没有进程心跳。";

    // Timers.
    kind: "Kind", "类型";
    subject: "Subject", "对象";
    due: "Due", "到期时间";
    revision: "Revision", "修订号";
    fire: "Fire now…", "立即触发…";
    cancel: "Cancel…", "取消…";
    next_timers: "Next timers", "即将触发的定时器";
    timers_of(subject): "Timers of {subject}", "{subject} 的定时器";
    timer_armed: "armed", "待触发";
    timer_fired: "fired", "已触发";
    timer_cancelled: "cancelled", "已取消";
    why_not_armed: "The timer is not armed.", "定时器不是待触发状态。";

    // Doctor and audit.
    run_now: "Run", "运行";
    running: "The check is running.", "检查正在运行。";
    ran(time, operator, duration):
        "Last run: {time}, by {operator}, took {duration}.",
        "上次运行：{time}，由 {operator} 启动，耗时 {duration}。";
    never_ran: "Not yet run from the console.", "尚未从控制台运行。";
    doctor_help:
        "Finds problems of this deployment and recommends actions, like the command `overdue doctor`.",
        "检查当前部署的问题并给出处理建议，与命令 `overdue doctor` 相同。";
    audit_help:
        "Checks orders, stock and payments against each other, like the command `overdue audit`. It reads whole \
         tables.",
        "核对订单、库存与支付，与命令 `overdue audit` 相同。会读取整表。";
    nothing_wrong: "No problems found", "未发现问题";
    verified: "Verified", "已验证";
    unchecked: "Not verified", "未验证";
    rule: "Rule", "规则";
    broken_by: "Violations", "违反数";
    examples: "Examples", "示例";
    audit_clean(count): "All rules hold. Orders checked: {count}", "校验全部通过，共 {count} 个订单";
    audit_violated: "Some rules are violated", "校验发现异常";

    // Operator actions.
    action: "Action", "操作";
    action_result: "Result", "结果";
    actions_help:
        "Actions that were started or refused in the console. They are kept for a year.",
        "通过控制台执行或被拒绝的操作，保留一年。";

    // Dry run.
    watch: "Dry run", "试运行";
    watching_banner:
        "Dry run: Overdue changes no order. Closes and payments on these pages are those that it would \
         make. Timers still fire.",
        "Overdue 正在试运行，不更改任何订单。页面上的关闭和支付均为其将会执行的操作。定时器仍会触发。";
}

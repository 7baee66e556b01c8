//! Chinese texts of findings. Each must be true for every finding with its code, so names and figures are left to the
//! English original, which pages show as technical detail.

use helpdesk::texts;
use support::finding::Code;

texts! {
    /// Returns the problem and the advice for a code. The English ones come with the finding. Commands and names are in
    /// backticks.
    problem_and_advice(code: Code, english: [&str; 2]) -> [&str; 2] {
        // RabbitMQ.
        Code::BrokerUnreachable => english,
            ["无法连接或登录 RabbitMQ", "确认它在运行，并核对地址、用户、密码和虚拟主机。"];
        Code::ManagementApiUnusable => english,
            ["RabbitMQ 管理 API 请求失败", "修复管理 API，或不配置其地址，仅通过 AMQP 检查。"];
        Code::ManagementApiMissing => english, ["未设置管理 API，部分检查无法进行", "设置 `OVERDUE_MANAGEMENT_URL`。"];
        Code::PublishingUnverified => english, ["无法验证发布消息的权限", "排除 RabbitMQ 的内存或磁盘告警后重新检查。"];
        Code::BrokerPermissionMissing => english, ["RabbitMQ 用户缺少权限", "按 `rabbitmq/README.md` 授予权限。"];
        Code::BrokerVersionUnsafe => english, ["此版本的 RabbitMQ 可能丢失消息", "升级到技术详情中给出的版本。"];
        Code::DeadLetteringMayStop => english,
            ["此版本的 RabbitMQ 可能停止转发过期消息", "消息滞留时逐个重启节点，或升级。"];
        Code::PartitionHandlingIgnored => english, ["此版本的 RabbitMQ 忽略网络分区处理设置", "删除该设置。"];
        Code::FeatureFlagDisabled => english, ["RabbitMQ 未启用必需的特性开关，可能丢失消息", "启用该特性开关。"];
        Code::FeatureFlagsUnverified => english, ["无法读取功能标志", "为管理 API 的用户添加 `administrator` 标签。"];
        Code::RedeliverySlow => english,
            ["节点崩溃后，消息可能很晚才重新投递", "在所有节点上使用 `rabbitmq/advanced.config`。"];
        Code::NodeDown => english, ["RabbitMQ 节点未运行", "启动该节点；队列需要多数节点在线。"];
        Code::MemoryAlarm => english, ["RabbitMQ 节点内存不足，已暂停接收消息", "增加内存，或查明内存占用的原因。"];
        Code::DiskAlarm => english, ["RabbitMQ 节点磁盘空间不足，已暂停接收消息", "释放磁盘空间。"];
        Code::NetworkPartition => english, ["RabbitMQ 集群出现网络分区", "修复网络，然后重启被隔离的节点。"];
        Code::VhostForeign => english, ["该虚拟主机属于另一套部署", "不要用当前配置启动进程。"];
        Code::VhostShared => english,
            ["有未在本数据库登记的 worker 在消费消息", "确认本数据库不是副本，并检查 worker 的数据库连接。"];

        // Queues, exchanges and bindings.
        Code::TopologyMissing => english, ["缺少队列、交换机或绑定", "运行 `overdue topology declare`。"];
        Code::DeclarationDiffers => english,
            ["队列或交换机的参数与预期不符", "按技术详情中的步骤重建；不要删除仍有消息的队列。"];
        Code::QueuePolicyHarmful => english, ["队列实际生效的参数会影响消息处理", "按技术详情调整 RabbitMQ 的策略。"];
        Code::ExchangeHasPolicy => english, ["有策略作用于 Overdue 的交换机", "缩小该策略的范围，或使其只作用于队列。"];
        Code::BindingRetired => english, ["旧版本的绑定把消息送往错误的队列", "按技术详情移除该绑定。"];
        Code::BindingForeign => english, ["有不属于 Overdue 的绑定在转发其消息", "核实来源后移除该绑定。"];
        Code::QueueLeftOver => english, ["存在其他配置或版本遗留的队列", "等队列为空且没有进程使用后再删除。"];
        Code::ConsumerMissing => english,
            ["队列没有消费者", "启动相应的进程；如已启动，查看其日志，并确认端点未被停用。"];
        Code::ConsumerForeign => english, ["其他程序正在取走 Overdue 的消息", "停止该消费者，并收回其读取权限。"];
        Code::ExpiredMessagesStuck => english,
            ["过期消息滞留，没有队列接收", "运行 `overdue topology declare`；如无效，见技术详情。"];
        Code::MessagesDelayed => english,
            ["消息自带投递时间，订单会延迟关闭", "让发布方去掉消息头 `x-opt-delivery-time`。"];
        Code::MessagesUnreadable => english,
            ["有消息无法存入异常消息表", "在 RabbitMQ 管理界面查看，修复发布方后删除。"];
        Code::QueueFull => english, ["事件队列已满", "启动其消费者或提高上限；如无服务需要，删除该队列。"];
        Code::QueueWithoutMajority => english, ["事件队列的在线节点不足", "启动该队列所在的节点。"];
        Code::QueueUnresponsive => english, ["事件队列无响应", "重启该队列的主节点。"];
        Code::EventsRejected => english, ["有队列拒收事件，事件在发件箱中等待", "检查事件队列的容量上限和节点。"];

        // Overdue's database, and the shop's.
        Code::DatabaseUnreachable => english, ["无法连接或登录数据库", "确认它在运行，并核对地址、证书和登录权限。"];
        Code::DatabaseReadOnly => english, ["数据库服务器不接受写入", "在连接地址中指定主库。"];
        Code::ConnectionUnencrypted => english, ["TLS 握手失败，数据库连接未加密", "检查数据库服务器的 TLS 配置。"];
        Code::SessionsShared => english, ["连接池让多个连接共用会话", "将连接池改为会话模式，或直连数据库。"];
        Code::SessionsDiffer => english,
            ["同一地址的连接到达了不同的服务器", "让负载均衡或连接池把所有连接发往同一服务器。"];
        Code::SessionSettingsDropped => english, ["连接池丢弃了会话设置", "将连接池改为会话模式，或直连数据库。"];
        Code::SchemaMismatch => english, ["数据库结构与当前版本不匹配", "按技术详情迁移数据库或更换程序版本。"];
        Code::DurabilityOff => english,
            ["数据库崩溃时可能丢失已确认的关单和付款", "执行技术详情中的语句，恢复持久化设置。"];
        Code::TableUnlogged => english, ["数据表不写日志，数据库崩溃后会被清空", "执行技术详情中的语句。"];
        Code::TableWithoutTransactions => english, ["数据表不支持事务，关单可能只完成一半", "将存储引擎改为 InnoDB。"];
        Code::RowsHidden => english, ["行级安全策略对数据库用户隐藏了数据", "执行技术详情中的语句，使其能读取所有行。"];
        Code::PrivilegeMissing => english, ["数据库用户或角色缺少权限", "授予技术详情中列出的权限。"];
        Code::MirrorRoleMissing => english,
            ["worker 无权写入订单副本，无法处理订单", "授予其数据库用户 `overdue_mirror` 角色。"];
        Code::IndexMissing => english, ["索引缺失或无效", "按 `migrations/` 中的定义创建或重建索引。"];
        Code::FullScan => english, ["查询可能扫描整张表", "按技术详情检查或创建索引。"];
        Code::TriggerMissing => english, ["Overdue 的触发器缺失或已禁用", "按技术详情启用或创建触发器。"];

        // Views, triggers and stock of the shop.
        Code::ColumnUnfit => english, ["列缺失或类型不合适", "修改该列或相应的视图。"];
        Code::ColumnReadOnly => english,
            ["视图的列无法更新，关单或记录付款会失败", "按 `docs/reference/own-tables.md` 修改视图。"];
        Code::KeyNotUnique => english,
            ["同一订单或 SKU 有多行，相关订单不会关闭", "修改视图，使每个订单和 SKU 只有一行。"];
        Code::StatusMisspelled => english,
            ["部分订单的状态拼写不符，不会被关闭", "按 `docs/reference/own-tables.md` 转换状态名称。"];
        Code::StatusesUnknown => english,
            ["订单状态均无法识别，不会关闭任何订单", "按 `docs/reference/own-tables.md` 转换状态名称。"];
        Code::PaymentTimeMissing => english, ["已支付的订单没有支付时间", "在视图中提供支付时间，或改用商城配置文件。"];
        Code::CloseDiscarded => english, ["数据库接受了关单，但订单没有变化", "修正阻止更改的触发器、规则或策略。"];
        Code::StockNotReleased => english,
            ["试关单没有按预期退回库存", "检查库存视图，并确认商城的触发器没有重复退回库存。"];
        Code::StockOverReserved => english,
            ["预占库存多于待支付订单所需", "按 `docs/reference/own-tables.md` 核对库存和订单商品。"];
        Code::SkuMissing => english, ["商品没有库存记录，关单不会退回库存", "让商城为订单预占库存，或修正视图。"];
        Code::StockUnderReserved => english, ["预占库存少于待支付订单所需", "让商城为订单预占库存，或修正视图。"];
        Code::StockModelUnverified => english, ["无法验证库存列的含义", "按 `docs/reference/own-tables.md` 核对库存模型。"];

        // Processes and their settings.
        Code::NoProcess => english, ["没有进程在运行，订单不会关闭", "运行 `overdue run`。"];
        Code::RoleMissing => english, ["必需的角色没有进程在运行", "用 `overdue run --only` 加角色名启动进程。"];
        Code::VersionsMixed => english, ["各进程的版本不一致", "完成或回退升级，重启另一版本的进程。"];
        Code::ShopFileDiffers => english,
            ["有进程加载的商城配置文件版本不一致", "确认各机器上的商城配置文件相同，然后重启这些进程。"];
        Code::HeartbeatMissing => english, ["进程已停止发送心跳", "确认该进程在运行，且能连接数据库。"];
        Code::LogLinesDropped => english, ["进程丢弃了部分日志", "检查日志收集程序，然后重启该进程。"];
        Code::LoopStopped => english, ["后台任务卡住或持续失败", "排除其依赖的服务器的故障；如仍无进展，重启该进程。"];
        Code::ClockSkew => english, ["机器之间的时钟不一致", "用 NTP 同步所有机器的时钟。"];
        Code::SweepMissing => english, ["兜底扫描未运行，消息丢失的订单不会关闭", "启动带 `sweep` 角色的进程。"];
        Code::SweepLockForeign => english, ["其他程序占用了兜底扫描的锁", "结束该数据库会话，并让该程序改用其他锁。"];
        Code::OrderListUnsupported => english,
            ["无法列出商城的待支付订单", "按 `docs/reference/order-service.md` 实现 `overdue` 功能。"];
        Code::SettingIgnored => english, ["配置文件中有一行未生效", "按技术详情修改该行，然后重启服务。"];
        Code::OrderLocationConflict => english, ["配置的订单位置与已登记的不一致", "修正配置，否则进程无法启动。"];
        Code::LatePaymentRuleDiffers => english,
            ["逾期付款的处理规则与已登记的不一致", "修正配置；如要更改规则，先停止所有进程。"];
        Code::RetentionMissing => english, ["大量已结束的订单被永久保留", "为兜底扫描设置 `OVERDUE_KEEP_ORDERS`。"];
        Code::EarlyQueriesUndecided => english,
            ["升级后尚未选择是否提前查单", "确认支付回调能处理已支付的订单，再设置 `OVERDUE_EARLY_QUERIES`。"];
        Code::EarlyQueriesIncomplete => english,
            ["未登记交易的订单不会提前查单", "用 `overdue_begin_payment` 登记每次支付。"];
        Code::ReconciliationOff => english, ["每日对账未开启", "为兜底扫描设置 `OVERDUE_RECONCILE=true`。"];

        // Work that is late or needs an operator.
        Code::OutboxBacklog => english, ["发件箱积压", "启动 relay；如已启动，查看其日志。"];
        Code::OrdersOverdue => english,
            ["有订单已过截止时间，仍待支付", "启动 worker 和兜底扫描；如已启动，查看其日志。"];
        Code::OrdersOverdueAtGateway => english,
            ["有发起过支付的订单已过截止时间，仍待支付", "查看待处理问题、异常消息和 worker 日志。"];
        Code::OldOrdersClosing => english, ["旧订单尚未全部关闭", "新订单优先处理；进度见技术详情。"];
        Code::OldOrdersHeld => english,
            ["Overdue 接管前已超时的订单仍待支付", "先核实技术详情中的前提，再决定是否关闭。"];
        Code::TimersOverdue => english, ["有定时器到期未触发", "启动 worker 和兜底扫描；如已启动，查看其日志。"];
        Code::ClosingPaused => english, ["自动关单已暂停", "顾客可以正常付款后，请恢复自动关单。"];
        Code::RefundsWaiting => english, ["有退款超过一小时未被支付网关受理", "在待处理问题中查看原因。"];
        Code::RefundsNeedOperator => english, ["有付款或退款待处理", "在待处理问题中按建议处理。"];
        Code::PaymentsUnknown => english,
            ["账单中有付款找不到对应的订单", "在待处理问题中关联订单，或忽略不属于本商城的付款。"];
        Code::ReconciliationBehind => english,
            ["每日对账已落后数日", "确认兜底扫描配置了该支付网关，并用 `overdue reconcile` 试下载账单。"];
        Code::MessagesParked => english, ["有异常消息待处理", "在“异常消息”页按建议处理。"];
        Code::StockMissing => english, ["订单在库存退回后才支付，现已缺货", "补货或退款，然后执行技术详情中的语句。"];
        Code::CloseOvertaken => english,
            ["商城在 Overdue 关闭交易期间结束了订单，Overdue 未退回库存", "核对库存，再按技术详情处理。"];
        Code::EndpointStopped => english, ["Webhook 端点已停用", "排除停用原因后恢复该端点。"];
        Code::EndpointFailing => english, ["Webhook 端点不接收事件", "在该端点的日志中查找原因。"];
        Code::AuditRuleViolated => english, ["有数据违反校验规则", "运行数据校验，查看示例。"];

        // Payment gateways.
        Code::GatewayFailing => english, ["对支付网关的调用持续失败", "检查网络和商户配置；如被限流，降低调用频率。"];
        Code::GatewayUnreachable => english, ["测试查单没有得到有效响应", "核对支付网关的地址，并确认本机能访问。"];
        Code::GatewayRateLimited => english, ["测试查单被支付网关限流", "稍后重新检查。"];
        Code::GatewayConflict => english, ["配置的商户账户与已登记的不一致", "修正配置，否则进程无法启动。"];
        Code::GatewayUnserved => english,
            ["有订单在等待支付网关，但没有 worker 配置了它", "为 worker 恢复该支付网关的配置。"];
        Code::GatewayUnknown => english, ["订单使用了未配置的支付网关", "配置该支付网关，或修正订单中的网关名称。"];
        Code::GatewayNotQueried => english,
            ["关单前不查单，支付通知丢失的订单可能被关闭", "按 `docs/guides/gateway.zh-CN.md` 配置支付网关和交易。"];
        Code::CredentialFailed => english, ["密钥、证书或权限未通过测试", "与支付网关的商户后台核对。"];
        Code::CredentialMissing => english, ["有密钥或证书未配置", "如需相应功能，按技术详情补充配置。"];
        Code::CredentialUnverified => english, ["有密钥、证书或权限无法自动验证", "按技术详情人工验证。"];
        Code::AccountMismatch => english,
            ["商户账户中查不到任何抽样交易", "改用商城收款所用账户和模式（测试或正式）的密钥。"];
        Code::AccountUnverified => english,
            ["尚未证实商城使用的是此商户账户", "用 `overdue gateway check --paid` 查询一笔已支付的交易。"];
        Code::TradeNotFound => english, ["商户账户中查不到某笔抽样交易", "核对并修正该商户单号。"];
        Code::PaymentNotFound => english,
            ["已支付的订单在支付网关查不到付款", "在商户后台查找该订单，核对商户单号、账户和应用 ID。"];
        Code::PaymentMismatch => english,
            ["付款与订单不符", "核对商城配置文件中的金额、币种和 `trades`，以及应用 ID。"];
        Code::PaymentUnrecorded => english,
            ["支付网关已收款，但订单不是已支付状态", "如商城视其为已支付，修正 `paid`；否则发货或退款。"];
        Code::PaymentLookupFailed => english, ["部分订单的付款未能查询", "排除技术详情中的原因后重新检查。"];
        Code::PaymentsExempt => english,
            ["部分已支付订单免费，或其支付网关不查单", "如顾客确实通过支付网关付款，修正商城配置文件。"];

        // The shop's service or file.
        Code::ShopUnreachable => english, ["商城的服务或数据库没有有效响应", "确认它在运行，且本机能访问。"];
        Code::HookCallsFailing => english, ["商城钩子调用失败，或没有更改订单", "在商城日志中查找该请求，并修复钩子。"];
        Code::ShopMisconfigured => english, ["配置与商城不匹配", "按技术详情修正配置。"];
        Code::ReviveUnsupported => english,
            ["商城服务不能接受逾期付款，这类付款会被退还", "按 `docs/reference/order-service.md` 实现 `revive` 功能。"];
        Code::SearchPath => english, ["语句使用的搜索路径可能与商城不同", "如果不同，在连接地址中设置 `search_path`。"];
        Code::GuessesUnconfirmed => english, ["商城配置文件中仍有自动推测的值", "逐项确认，并删除推测标记。"];
        Code::StatementInvalid => english, ["商城配置文件中的语句引发错误或警告", "修正技术详情中指出的语句。"];
        Code::StatementOpaque => english, ["无法分析某条语句所做的更改", "在商城的副本上验证其结果。"];
        Code::StatementReordered => english,
            ["语句的执行顺序与书写顺序不同", "把 `may_change` 移到 `must_change` 之后，或单列一步。"];
        Code::StatementUntested => english,
            ["某条语句在测试中没有匹配任何行", "修正语句，或指定一个会用到它的订单重新检查。"];
        Code::ColumnMissing => english, ["查询没有返回必需的列", "在查询中加入该列。"];
        Code::TriggersHidden => english,
            ["数据库用户看不到触发器，无法批量关单", "这只影响速度；如需提速，授予技术详情中的权限。"];
        Code::TimeZoneWrong => english, ["新订单的创建时间与实际时间不符", "按技术详情修正 `time_zone` 或 `created`。"];
        Code::TimeZoneUnverified => english, ["没有足够新的订单可用于确认时区", "在商城下一个订单，然后重新检查。"];
        Code::DeadlineUnverified => english,
            ["订单范围和截止时间尚未得到印证", "在试运行期间让商城自己关闭一个超时订单，再查看报告。"];
        Code::NoWaitingOrder => english, ["没有可用于测试的待支付订单", "在商城下单但不支付，然后重新检查。"];
        Code::OrderUnusable => english, ["订单无法读取或不能用于测试", "换一个订单，或修正商城配置文件。"];
        Code::TrialFailed => english, ["试关单或试记录付款失败", "排除技术详情中的原因后重新检查。"];
        Code::TrialSkipped => english, ["试关单或试记录付款未完整执行", "满足技术详情中的条件后重新检查。"];
        Code::RollbackIncomplete => english,
            ["测试更改了无法回滚的数据表", "找到该表并撤销更改，再改用支持事务的存储引擎。"];

        // Pings to the shop's hook.
        Code::HookPingFailed => english,
            ["商城钩子无法访问，或不接受测试请求", "核对钩子的地址和密钥，并查看商城日志。"];
        Code::HookSignatureIgnored => english,
            ["商城钩子接受签名无效的请求，可能被任何人调用", "让钩子对签名错误或缺失的请求返回 401。"];
        Code::HookSignatureUnverified => english,
            ["无法确认商城钩子会校验签名", "让钩子对签名错误或缺失的请求返回 401。"];

        // The conditions of a shop file.
        Code::CancelledConditionMissing => english,
            ["商城配置文件缺少 `cancelled` 条件", "按 `docs/reference/shop-statuses.md` 添加。"];
        Code::CancelledConditionUnmet => english,
            ["关闭后的订单不满足 `cancelled`", "把 `close.set` 写入的状态加入该条件。"];
        Code::PaidConditionUnmet => english,
            ["近期没有订单满足 `paid`", "在商城支付一个订单；如已有已支付订单，修正该条件。"];
        Code::ConditionsOverlap => english, ["有订单同时满足两个状态条件", "修改条件，使每个订单最多满足一个。"];
        Code::WaitingStatusesMixed => english,
            ["满足 `waiting` 的订单有多种状态", "排除其中已结束的订单，以免重复退回库存。"];
        Code::OrdersLookCancelled => english,
            ["有订单看似已取消，却被归入其他状态", "核实后修正商城配置文件中的状态条件。"];
        Code::OrdersLookPaid => english, ["有订单看似已支付，却被归入其他状态", "核实后修正商城配置文件中的状态条件。"];
        Code::OrdersLookOpen => english,
            ["有订单被归为已取消或已支付，但看似并非如此", "核实后修正商城配置文件中的状态条件。"];
        Code::DeadlineMissing => english,
            ["有待支付订单没有有效的截止时间，不会关闭", "在商城中设置截止时间，或从 `waiting` 中排除这些订单。"];
        Code::AmountZero => english,
            ["有订单的金额为零", "让 `amount_minor` 返回订单价格，并从 `waiting` 中排除免费订单。"];
        Code::NewOrdersStray => english,
            ["最新的订单既非待支付也非已支付", "如商城新增了未支付状态，将其加入 `waiting` 并重启 Overdue。"];
        Code::PaidOrdersWithoutTrade => english,
            ["`trades` 没有返回已支付订单的交易", "核实这些订单的支付方式，并修正 `trades`。"];
        Code::UnpaidOrdersWithoutTrade => english,
            ["`trades` 只返回了已支付订单的交易", "确认商城在顾客付款前就保存商户单号。"];

        // Comparison with the shop's own close or payment.
        Code::CloseDiffers => english,
            ["商城配置文件的关单结果与商城自己的不同", "修正文件；如属有意，将差异加入 `ignore`。"];
        Code::CloseNotCompared => english, ["关单所做的更改尚未与商城自己的完整对比", "按技术详情进行对比。"];
        Code::PaymentDiffers => english,
            ["商城配置文件记录付款的结果与商城自己的不同", "修正文件；如属有意，将差异加入 `ignore`。"];
        Code::PaymentNotCompared => english, ["记录付款所做的更改尚未与商城自己的完整对比", "按技术详情进行对比。"];
        Code::ComparisonDisturbed => english, ["对比可能受到了其他更改的干扰", "在无人使用的副本上重新对比。"];
        Code::DifferencesIgnored => english, ["部分表或列未参与对比", "如需对比，将其从 `ignore` 中移除。"];
        Code::HookTestFailed => english, ["商城钩子未通过测试", "按技术详情修复钩子。"];
        Code::HookNotTested => english, ["商城钩子的某项测试未执行或没有结论", "按技术详情补做测试。"];
        Code::HookLockUnverified => english, ["尚未证实商城钩子会锁定订单", "检查钩子的代码，确认它先锁定订单。"];

        // Dry runs.
        Code::DryRun => english, ["正在试运行，不会关闭任何订单", "查看试运行报告。"];
        Code::DryRunFlagSet => english,
            ["进程带有 `--watch`，无法正式启用", "运行 `overdue watch start`，再去掉该设置并重启进程。"];
        Code::DryRunWithoutCloses => english,
            ["试运行尚未遇到会被关闭的订单", "继续试运行；如商城的任务总是先关单，将其推迟到截止时间之后。"];
        Code::DryRunListIncomplete => english, ["试运行尚未列出所有待支付订单", "启动兜底扫描；如已启动，查看其日志。"];
        Code::OrdersMissed => english, ["试运行漏掉了部分超时订单", "启动兜底扫描；如已启动，查看其日志。"];
        Code::ClosesSlow => english, ["部分订单会在截止时间过后很久才关闭", "在 worker 日志中查找慢语句和故障。"];
        Code::ClosingImpossible => english,
            ["兜底扫描的数据库用户无法关闭订单", "按 `docs/database-roles.sql` 授权，并确保视图可更新。"];
        Code::OrdersPaidAfterwards => english,
            ["有订单在本应关闭之后才支付", "延长支付期限、排除这类订单，或接受这部分损失。"];
        Code::OrdersWithoutTimeout => english,
            ["有订单到期时没有超时消息，会延迟关闭", "按 `docs/reference/contract.md` 为每个订单创建超时消息。"];
        Code::OrdersSpared => english,
            ["有订单被商城任务跳过，而 Overdue 会关闭它们", "如果商城有意保留这类订单，请将它们排除在待支付订单之外。"];
        Code::OrdersWouldPark => english, ["有订单在正式启用后会成为待处理问题", "请排除原因，其含义见 `docs/runbook.md`。"];
        Code::OrdersUnanswered => english,
            ["有订单没有得到支付网关的有效响应", "核对支付网关的配置，并确认本机能访问。"];
        Code::OrdersUndecided => english,
            ["有订单在截止十分钟后仍无处理结论", "启动 worker 和兜底扫描；如已启动，查看其日志。"];

        // The checks themselves.
        Code::CheckFailed => english, ["某项检查因出错而中止", "排除技术详情中的原因后重新检查。"];
        Code::CheckSkipped => english, ["某项检查无法进行", "满足技术详情中的条件后重新检查。"];
        Code::Unknown => english, ["其他版本的 Overdue 报告了一个问题", "查看技术详情，或重新检查。"];
    }
}

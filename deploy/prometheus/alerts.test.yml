# Run `promtool test rules alerts.test.yml`. Each alert fires on its sample series, and none fires on healthy ones.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - series: 'up{job="overdue",instance="a"}'
        values: '0x10'
    alert_rule_test:
      - eval_time: 5m
        alertname: OverdueDown
        exp_alerts:
          - exp_labels: { severity: critical, job: overdue, instance: a }
            exp_annotations:
              summary: 'A process of Overdue is down'
              description: 'a returns no metrics. Other processes with the same roles continue, if there are any. Check in its log whether it is waiting for the database; otherwise restart it.'
  - interval: 1m
    input_series:
      - series: 'overdue_orders_past_deadline'
        values: '7x10'
    alert_rule_test:
      - eval_time: 5m
        alertname: OverdueOrdersPastDeadline
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: 'Orders are pending past their deadline'
              description: 'Orders are still pending minutes after their deadline: neither the workers nor the sweep closed them. Count: 7. Run `overdue doctor` to find the cause, and `overdue order show ID` to see a single order.'
  - interval: 1m
    input_series:
      - series: 'overdue_close_lateness_seconds_bucket{le="5.0"}'
        values: '0+10x20'
      - series: 'overdue_close_lateness_seconds_bucket{le="15.0"}'
        values: '0+100x20'
      - series: 'overdue_close_lateness_seconds_bucket{le="+Inf"}'
        values: '0+100x20'
    alert_rule_test:
      - eval_time: 15m
        alertname: OverdueClosesLate
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: 'Orders close late'
              description: 'One order in a hundred closes 14.89s or more after its deadline. Start another worker, or check whether the database or the broker is slow.'
  - interval: 1m
    input_series:
      - series: 'overdue_rescued_total'
        values: '0x5 3x10'
    alert_rule_test:
      - eval_time: 10m
        alertname: OverdueRescues
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: 'The sweep settled orders whose messages did not arrive'
              description: 'Orders were closed or marked as paid by the sweep, because no message arrived in time. Count: 3. Check the logs of the relay, the broker and the workers, and run `overdue doctor`.'
  - interval: 1m
    input_series:
      - series: 'overdue_timers_past_due'
        values: '0x2 7x10'
    alert_rule_test:
      - eval_time: 4m
        alertname: OverdueTimersPastDue
        exp_alerts: []
      - eval_time: 8m
        alertname: OverdueTimersPastDue
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: 'Timers have not fired'
              description: 'Timers are still armed minutes after they were due: neither the workers nor the sweep fired them. Count: 7. Run `overdue doctor` to find the cause, and `overdue timer list --state armed` to list the timers.'
  - interval: 1m
    input_series:
      - series: 'overdue_timer_lateness_seconds_bucket{kind="sms",le="5.0"}'
        values: '0+10x20'
      - series: 'overdue_timer_lateness_seconds_bucket{kind="sms",le="15.0"}'
        values: '0+100x20'
      - series: 'overdue_timer_lateness_seconds_bucket{kind="sms",le="+Inf"}'
        values: '0+100x20'
    alert_rule_test:
      - eval_time: 15m
        alertname: OverdueTimersFireLate
        exp_alerts:
          - exp_labels: { severity: warning, kind: sms }
            exp_annotations:
              summary: 'Timers fire late'
              description: 'One timer in a hundred of the kind sms fires 14.89s or more after it was due. Start another worker, or check whether the database or the broker is slow.'
  - interval: 1m
    input_series:
      - series: 'overdue_timers_rescued_total'
        values: '0x5 3x10'
    alert_rule_test:
      - eval_time: 10m
        alertname: OverdueTimersRescued
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: 'The sweep fired timers whose messages did not arrive'
              description: 'Timers were fired by the sweep, because no message arrived in time. Count: 3. Check the logs of the relay, the broker and the workers, and run `overdue doctor`.'
  - interval: 1m
    input_series:
      - series: 'overdue_webhook_endpoint_stopped{endpoint="shop"}'
        values: '1x20'
      - series: 'overdue_webhook_circuit_open{endpoint="shop"}'
        values: '1x20'
      - series: 'overdue_webhook_deliveries_total{endpoint="shop",outcome="refused"}'
        values: '0x5 3x20'
    alert_rule_test:
      - eval_time: 10m
        alertname: OverdueWebhookStopped
        exp_alerts:
          - exp_labels: { severity: warning, endpoint: shop }
            exp_annotations:
              summary: 'A webhook endpoint is stopped'
              description: 'Events for shop wait in its queue until you run `overdue webhook resume shop`. `overdue webhook list` shows the reason.'
      - eval_time: 15m
        alertname: OverdueWebhookAway
        exp_alerts:
          - exp_labels: { severity: warning, endpoint: shop }
            exp_annotations:
              summary: 'Deliveries to a webhook endpoint fail'
              description: 'Overdue only probes shop with single events until one is accepted. The others wait in its queue and use up no attempts. The log of the role webhooks shows the responses.'
      - eval_time: 10m
        alertname: OverdueWebhookGivenUp
        exp_alerts:
          - exp_labels: { severity: warning, endpoint: shop }
            exp_annotations:
              summary: 'Events for a webhook endpoint were parked'
              description: 'Events for shop were parked after failed deliveries. Count: 3. `overdue parked list --endpoint shop` shows the reasons. `overdue parked requeue --endpoint shop` sends the events again.'
  - interval: 1m
    input_series:
      - series: 'overdue_queue_messages{queue="overdue.v1.webhook.shop"}'
        values: '12x90'
      - series: 'overdue_queue_consumers{queue="overdue.v1.webhook.shop"}'
        values: '0x90'
    alert_rule_test:
      - eval_time: 50m
        alertname: OverdueWebhookBacklog
        exp_alerts: []
      - eval_time: 70m
        alertname: OverdueWebhookBacklog
        exp_alerts:
          - exp_labels: { severity: warning, queue: overdue.v1.webhook.shop }
            exp_annotations:
              summary: 'Events for a webhook endpoint are not delivered'
              description: 'Events wait in overdue.v1.webhook.shop, which has had no consumer for an hour: no process has the role webhooks, or the endpoint is stopped or unavailable. Count: 12. Waiting events fill the broker''s disk. Run `overdue webhook list`.'
  - interval: 1m
    input_series:
      - series: 'overdue_early_total'
        values: '0x5 4x10'
    alert_rule_test:
      - eval_time: 10m
        alertname: OverdueComesEarly
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: 'Messages leave their lanes early'
              description: 'Messages left their lanes early and wait in the outbox. Count: 4. `overdue topology verify` names the policy or the binding that causes this.'
  - interval: 1m
    input_series:
      - series: 'overdue_parked_total'
        values: '0x5 1x10'
    alert_rule_test:
      - eval_time: 10m
        alertname: OverdueParked
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: 'Messages were parked'
              description: 'Messages were parked, because Overdue could not process or deliver them. Count: 1. `overdue parked list` shows the reasons. `overdue parked requeue NUMBER` publishes a message again.'
  - interval: 1m
    input_series:
      - series: 'overdue_parked_messages'
        values: '2x100'
    alert_rule_test:
      - eval_time: 70m
        alertname: OverdueParkedUnattended
        exp_alerts:
          - exp_labels: { severity: info }
            exp_annotations:
              summary: 'Parked messages need attention'
              description: 'Messages are parked, and the list has not been empty for an hour. Count: 2. `overdue parked groups` counts them by reason, with advice for each.'
  - interval: 1m
    input_series:
      - series: 'overdue_outbox_oldest_age_seconds'
        values: '0+60x10'
    alert_rule_test:
      - eval_time: 8m
        alertname: OverdueOutboxStuck
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: 'The relay does not publish the outbox'
              description: 'The oldest row has waited for 8m 0s. Either no relay runs, or the broker is unavailable or blocks publishers, or a lane or the queue of a service rejects messages. Read the relay''s log, and run `overdue doctor`.'
  - interval: 1m
    input_series:
      - series: 'overdue_relay_failures_total'
        values: '0+1x30'
    alert_rule_test:
      - eval_time: 20m
        alertname: OverdueRelayFailures
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: 'The broker does not accept messages from the relay'
              description: 'Messages were rejected, returned or not confirmed in five minutes. Count: 5. They stay in the outbox. Run `overdue doctor`, which names the queue.'
  - interval: 1m
    input_series:
      - series: 'overdue_queue_letters_held{queue="overdue.v1.delay.30m"}'
        values: '4x10'
    alert_rule_test:
      - eval_time: 8m
        alertname: OverdueLettersHeld
        exp_alerts:
          - exp_labels: { severity: critical, queue: overdue.v1.delay.30m }
            exp_annotations:
              summary: 'A queue cannot dead-letter its expired messages'
              description: 'overdue.v1.delay.30m holds expired messages, because no queue is bound to receive them. Count: 4. Run `overdue topology verify`, then `overdue topology declare`.'
  - interval: 1m
    input_series:
      - series: 'overdue_queue_consumers{queue="overdue.v1.due.payment"}'
        values: '0x10'
      - series: 'overdue_queue_consumers{queue="overdue.v1.due.gateway"}'
        values: '2x10'
    alert_rule_test:
      - eval_time: 5m
        alertname: OverdueNoConsumer
        exp_alerts:
          - exp_labels: { severity: critical, queue: overdue.v1.due.payment }
            exp_annotations:
              summary: 'A queue of the workers has no consumer'
              description: 'overdue.v1.due.payment has no consumer: no worker runs, or none can reach the broker and the database.'
  - interval: 1m
    input_series:
      - series: 'overdue_sweep_leader{instance="a"}'
        values: '0x10'
      - series: 'overdue_sweep_leader{instance="b"}'
        values: '0x10'
    alert_rule_test:
      - eval_time: 5m
        alertname: OverdueNoSweep
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: 'No sweep is running'
              description: 'No process has the role sweep, or none can reach the database. Orders whose messages are lost stay pending.'
  - interval: 1m
    input_series:
      - series: 'overdue_sweep_stuck_orders'
        values: '5x30'
    alert_rule_test:
      - eval_time: 20m
        alertname: OverdueSweepStuck
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: 'The sweep cannot settle some orders'
              description: 'Orders are past their deadline, but the sweep can neither close them nor mark them as paid: their payment gateway does not answer, or the database rejects the change. Count: 5. The log names some of them.'
  - interval: 1m
    input_series:
      - series: 'overdue_loop_delay_seconds{instance="a",loop="refunds"}'
        values: '0+60x10'
      - series: 'overdue_loop_delay_seconds{instance="a",loop="prune"}'
        values: '0x10'
    alert_rule_test:
      - { eval_time: 5m, alertname: OverdueLoopStopped, exp_alerts: [] }
      - eval_time: 8m
        alertname: OverdueLoopStopped
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, loop: refunds }
            exp_annotations:
              summary: 'A periodic loop has stopped'
              description: 'The loop refunds of a has been failing or hanging for more than five minutes. `overdue doctor` shows its error. Fix the cause, or restart the process if the loop hangs.'
  - interval: 1m
    input_series:
      - series: 'overdue_account_calls_total{gateway="wechat:app"}'
        values: '0+10x20'
      - series: 'overdue_account_faults_total{gateway="wechat:app"}'
        values: '0+8x20'
      - series: 'overdue_account_calls_total{gateway="wechat"}'
        values: '0+1000x20'
      - series: 'overdue_account_faults_total{gateway="wechat"}'
        values: '0x20'
    alert_rule_test:
      - eval_time: 15m
        alertname: OverdueGatewayFaults
        exp_alerts:
          - exp_labels: { severity: warning, gateway: 'wechat:app' }
            exp_annotations:
              summary: 'Most calls to a payment gateway fail'
              description: '80% of the calls to wechat:app returned no usable answer. The orders wait. Once the circuit breaker opens, waiting does not count as an attempt.'
  - interval: 1m
    input_series:
      - series: 'overdue_account_circuits_open{gateway="wechat:app"}'
        values: '1x10'
    alert_rule_test:
      - eval_time: 3m
        alertname: OverdueGatewayCircuitOpen
        exp_alerts:
          - exp_labels: { severity: critical, gateway: 'wechat:app' }
            exp_annotations:
              summary: 'Calls to a payment gateway are suspended'
              description: 'The payment gateway wechat:app rejects Overdue''s settings or does not answer. The worker''s log names the fault. Orders with a payment at this gateway stay pending.'
  - interval: 1m
    input_series:
      - series: 'overdue_paid_orders_without_payment{gateway="wechat"}'
        values: '12x10'
      - series: 'overdue_paid_orders_without_payment_ratio{gateway="wechat"}'
        values: '0.06x10'
      - series: 'overdue_paid_orders_without_payment{gateway="alipay"}'
        values: '2x10'
      - series: 'overdue_paid_orders_without_payment_ratio{gateway="alipay"}'
        values: '1x10'
      - series: 'overdue_paid_orders_without_payment{gateway="http"}'
        values: '8x10'
      - series: 'overdue_paid_orders_without_payment_ratio{gateway="http"}'
        values: '0.04x10'
      - series: 'overdue_paid_orders_without_payment{gateway="none"}'
        values: '60x10'
      - series: 'overdue_paid_orders_without_payment_ratio{gateway="none"}'
        values: '0.3x10'
    alert_rule_test:
      - eval_time: 7m
        alertname: OverduePaidOrdersWithoutPayment
        exp_alerts:
          - exp_labels: { severity: critical, gateway: wechat }
            exp_annotations:
              summary: 'Paid orders have no payment at their gateway'
              description: 'Recent paid orders have no payment (gateway: wechat). Count: 12. If the shop has changed its trade numbers, paid orders can close. Run `overdue doctor`.'
  - interval: 1m
    input_series:
      - series: 'overdue_shop_time_offset_seconds{fitting_time_zone="+08:00"}'
        values: '-28800x10'
      - series: 'overdue_shop_time_offset_seconds{fitting_time_zone="none"}'
        values: '0x10'
    alert_rule_test:
      - eval_time: 3m
        alertname: OverdueShopTimeZoneWrong
        exp_alerts:
          - exp_labels: { severity: warning, fitting_time_zone: '+08:00' }
            exp_annotations:
              summary: 'The shop file''s time_zone does not fit new orders'
              description: 'New orders of the shop are dated in the past or the future. Value of `time_zone` that would fit: +08:00. Run `overdue doctor`.'
  - interval: 1m
    input_series:
      - series: 'overdue_paused'
        values: '1x20 0x10'
    alert_rule_test:
      - eval_time: 16m
        alertname: OverduePaused
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: 'Closing is paused'
              description: 'Closing has been paused for at least 15 minutes, so unpaid orders stay pending and keep their stock. Run `overdue resume` once customers can pay again.'
      - { eval_time: 22m, alertname: OverduePaused, exp_alerts: [] }
  - interval: 1m
    input_series:
      - series: 'overdue_shop_orders_not_waiting{statuses="status pending_payment"}'
        values: '12x10'
      - series: 'overdue_shop_orders_not_waiting{statuses="none"}'
        values: '0x10'
    alert_rule_test:
      - eval_time: 5m
        alertname: OverdueShopOrdersNotWaiting
        exp_alerts:
          - exp_labels: { severity: warning, statuses: 'status pending_payment' }
            exp_annotations:
              summary: 'No new order of the shop is waiting or paid'
              description: 'The last 12 orders will not close (status pending_payment). If the shop has a new status for unpaid orders, add it to `waiting`.'
  - interval: 1m
    input_series:
      - series: 'overdue_refunds_needing_person'
        values: '1x10'
    alert_rule_test:
      - eval_time: 8m
        alertname: OverdueRefundsNeedPerson
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: 'Payments need attention'
              description: 'Payments or refunds are blocked until an operator decides. Count: 1. Run `overdue attention`.'
  - interval: 1m
    input_series:
      - series: 'overdue_database_pool_connections{state="used",pool="worker",instance="a"}'
        values: '5x10'
      - series: 'overdue_database_pool_connections{state="max",pool="worker",instance="a"}'
        values: '5x10'
    alert_rule_test:
      - eval_time: 8m
        alertname: OverduePoolExhausted
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, pool: worker }
            exp_annotations:
              summary: 'All database connections of a pool are in use'
              description: 'a has no free connection in the pool worker: the database is slow, or the process has too much work.'
  - interval: 1m
    input_series:
      - series: 'overdue_waits_total{instance="a"}'
        values: '0+4x20'
    alert_rule_test:
      - eval_time: 15m
        alertname: OverdueWaitsForServer
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: 'A process repeatedly waits for a server'
              description: 'a had to retry 20 times in five minutes, because the database or the broker was unavailable. Its log names the server.'
  - interval: 1m
    input_series:
      - series: 'overdue_sample_failures_total{instance="a"}'
        values: '0+1x30'
    alert_rule_test:
      - eval_time: 20m
        alertname: OverdueMetricsBlind
        exp_alerts:
          - exp_labels: { severity: info, instance: a }
            exp_annotations:
              summary: 'Some metrics are missing'
              description: 'a cannot query the database or the management API, so alerts on their metrics may not fire.'
  # Healthy series: no alert fires.
  - interval: 1m
    input_series:
      - series: 'up{job="overdue",instance="a"}'
        values: '1x90'
      - series: 'overdue_orders_past_deadline'
        values: '0x90'
      - series: 'overdue_close_lateness_seconds_bucket{le="0.1"}'
        values: '0+100x90'
      - series: 'overdue_close_lateness_seconds_bucket{le="5.0"}'
        values: '0+100x90'
      - series: 'overdue_close_lateness_seconds_bucket{le="+Inf"}'
        values: '0+100x90'
      - series: 'overdue_rescued_total'
        values: '3x90'
      - series: 'overdue_early_total'
        values: '3x90'
      - series: 'overdue_parked_total'
        values: '3x90'
      - series: 'overdue_parked_messages'
        values: '0x90'
      - series: 'overdue_outbox_oldest_age_seconds'
        values: '1x90'
      - series: 'overdue_relay_failures_total'
        values: '5x90'
      - series: 'overdue_queue_letters_held{queue="overdue.v1.delay.30m"}'
        values: '0x90'
      - series: 'overdue_queue_consumers{queue="overdue.v1.due.payment"}'
        values: '2x90'
      - series: 'overdue_sweep_leader{instance="a"}'
        values: '0x90'
      - series: 'overdue_sweep_leader{instance="b"}'
        values: '1x90'
      - series: 'overdue_sweep_stuck_orders'
        values: '0x90'
      - series: 'overdue_account_calls_total{gateway="wechat:app"}'
        values: '0+100x90'
      - series: 'overdue_account_faults_total{gateway="wechat:app"}'
        values: '0+1x90'
      - series: 'overdue_account_circuits_open{gateway="wechat:app"}'
        values: '0x90'
      - series: 'overdue_refunds_needing_person'
        values: '0x90'
      - series: 'overdue_database_pool_connections{state="used",pool="worker",instance="a"}'
        values: '4x90'
      - series: 'overdue_database_pool_connections{state="max",pool="worker",instance="a"}'
        values: '5x90'
      - series: 'overdue_waits_total{instance="a"}'
        values: '4x90'
      - series: 'overdue_sample_failures_total{instance="a"}'
        values: '1x90'
    alert_rule_test:
      - { eval_time: 80m, alertname: OverdueDown, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverdueOrdersPastDeadline, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverdueClosesLate, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverdueRescues, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverdueParked, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverdueParkedUnattended, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverdueOutboxStuck, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverdueRelayFailures, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverdueLettersHeld, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverdueNoConsumer, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverdueNoSweep, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverdueSweepStuck, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverdueGatewayFaults, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverdueGatewayCircuitOpen, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverdueRefundsNeedPerson, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverduePaidOrdersWithoutPayment, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverdueShopTimeZoneWrong, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverdueShopOrdersNotWaiting, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverduePoolExhausted, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverdueWaitsForServer, exp_alerts: [] }
      - { eval_time: 80m, alertname: OverdueMetricsBlind, exp_alerts: [] }

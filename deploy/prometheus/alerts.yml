# Alerts by severity: `critical` needs attention at once; `warning` and `info` can wait until working hours. alerts.test.yml fires each
# alert on sample series. The scrape job must be named `overdue`.
groups:
  - name: overdue
    rules:
      - alert: OverdueDown
        expr: 'up{job="overdue"} == 0'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'A process of Overdue is down'
          description: '{{ $labels.instance }} returns no metrics. Other processes with the same roles continue, if there are any. Check in its log whether it is waiting for the database; otherwise restart it.'
      - alert: OverdueOrdersPastDeadline
        expr: 'max(overdue_orders_past_deadline) > 0'
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: 'Orders are pending past their deadline'
          description: 'Orders are still pending minutes after their deadline: neither the workers nor the sweep closed them. Count: {{ $value }}. Run `overdue doctor` to find the cause, and `overdue order show ID` to see a single order.'
      - alert: OverduePaused
        expr: 'max(overdue_paused) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'Closing is paused'
          description: 'Closing has been paused for at least 15 minutes, so unpaid orders stay pending and keep their stock. Run `overdue resume` once customers can pay again.'
      - alert: OverdueClosesLate
        expr: 'histogram_quantile(0.99, sum by (le) (rate(overdue_close_lateness_seconds_bucket[5m]))) > 5 unless max(max_over_time(overdue_paused[15m])) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Orders close late'
          description: 'One order in a hundred closes {{ $value | humanizeDuration }} or more after its deadline. Start another worker, or check whether the database or the broker is slow.'
      - alert: OverdueRescues
        expr: 'sum(increase(overdue_rescued_total[10m])) > 0'
        labels: { severity: warning }
        annotations:
          summary: 'The sweep settled orders whose messages did not arrive'
          description: 'Orders were closed or marked as paid by the sweep, because no message arrived in time. Count: {{ $value | humanize }}. Check the logs of the relay, the broker and the workers, and run `overdue doctor`.'
      - alert: OverdueTimersPastDue
        expr: 'max(overdue_timers_past_due) > 0'
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: 'Timers have not fired'
          description: 'Timers are still armed minutes after they were due: neither the workers nor the sweep fired them. Count: {{ $value }}. Run `overdue doctor` to find the cause, and `overdue timer list --state armed` to list the timers.'
      - alert: OverdueTimersFireLate
        expr: 'histogram_quantile(0.99, sum by (le, kind) (rate(overdue_timer_lateness_seconds_bucket[5m]))) > 5'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Timers fire late'
          description: 'One timer in a hundred of the kind {{ $labels.kind }} fires {{ $value | humanizeDuration }} or more after it was due. Start another worker, or check whether the database or the broker is slow.'
      - alert: OverdueTimersRescued
        expr: 'sum(increase(overdue_timers_rescued_total[10m])) > 0'
        labels: { severity: warning }
        annotations:
          summary: 'The sweep fired timers whose messages did not arrive'
          description: 'Timers were fired by the sweep, because no message arrived in time. Count: {{ $value | humanize }}. Check the logs of the relay, the broker and the workers, and run `overdue doctor`.'
      - alert: OverdueComesEarly
        expr: 'sum(increase(overdue_early_total[10m])) > 0'
        labels: { severity: warning }
        annotations:
          summary: 'Messages leave their lanes early'
          description: 'Messages left their lanes early and wait in the outbox. Count: {{ $value | humanize }}. `overdue topology verify` names the policy or the binding that causes this.'
      - alert: OverdueParked
        expr: 'sum(increase(overdue_parked_total[10m])) > 0'
        labels: { severity: warning }
        annotations:
          summary: 'Messages were parked'
          description: 'Messages were parked, because Overdue could not process or deliver them. Count: {{ $value | humanize }}. `overdue parked list` shows the reasons. `overdue parked requeue NUMBER` publishes a message again.'
      - alert: OverdueParkedUnattended
        expr: 'max(overdue_parked_messages) > 0'
        for: 1h
        labels: { severity: info }
        annotations:
          summary: 'Parked messages need attention'
          description: 'Messages are parked, and the list has not been empty for an hour. Count: {{ $value }}. `overdue parked groups` counts them by reason, with advice for each.'
      - alert: OverdueOutboxStuck
        expr: 'max(overdue_outbox_oldest_age_seconds) > 60'
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'The relay does not publish the outbox'
          description: 'The oldest row has waited for {{ $value | humanizeDuration }}. Either no relay runs, or the broker is unavailable or blocks publishers, or a lane or the queue of a service rejects messages. Read the relay''s log, and run `overdue doctor`.'
      - alert: OverdueRelayFailures
        expr: 'sum(increase(overdue_relay_failures_total[5m])) > 0'
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'The broker does not accept messages from the relay'
          description: 'Messages were rejected, returned or not confirmed in five minutes. Count: {{ $value | humanize }}. They stay in the outbox. Run `overdue doctor`, which names the queue.'
      - alert: OverdueLettersHeld
        expr: 'max by (queue) (overdue_queue_letters_held) > 0'
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: 'A queue cannot dead-letter its expired messages'
          description: '{{ $labels.queue }} holds expired messages, because no queue is bound to receive them. Count: {{ $value }}. Run `overdue topology verify`, then `overdue topology declare`.'
      - alert: OverdueNoConsumer
        expr: 'max by (queue) (overdue_queue_consumers{queue=~"overdue[.]v1[.](due[.].*|commands)"}) == 0'
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'A queue of the workers has no consumer'
          description: '{{ $labels.queue }} has no consumer: no worker runs, or none can reach the broker and the database.'
      - alert: OverdueNoSweep
        expr: '(sum(overdue_sweep_leader) or vector(0)) == 0'
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: 'No sweep is running'
          description: 'No process has the role sweep, or none can reach the database. Orders whose messages are lost stay pending.'
      - alert: OverdueSweepStuck
        expr: 'max(overdue_sweep_stuck_orders) > 0'
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: 'The sweep cannot settle some orders'
          description: 'Orders are past their deadline, but the sweep can neither close them nor mark them as paid: their payment gateway does not answer, or the database rejects the change. Count: {{ $value }}. The log names some of them.'
      - alert: OverdueLoopStopped
        expr: 'overdue_loop_delay_seconds > 300'
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'A periodic loop has stopped'
          description: 'The loop {{ $labels.loop }} of {{ $labels.instance }} has been failing or hanging for more than five minutes. `overdue doctor` shows its error. Fix the cause, or restart the process if the loop hangs.'
      - alert: OverdueGatewayFaults
        expr: 'sum by (gateway) (rate(overdue_account_faults_total[5m])) / sum by (gateway) (rate(overdue_account_calls_total[5m])) > 0.5'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Most calls to a payment gateway fail'
          description: '{{ $value | humanizePercentage }} of the calls to {{ $labels.gateway }} returned no usable answer. The orders wait. Once the circuit breaker opens, waiting does not count as an attempt.'
      - alert: OverdueGatewayCircuitOpen
        expr: 'max by (gateway) (overdue_account_circuits_open) > 0'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'Calls to a payment gateway are suspended'
          description: 'The payment gateway {{ $labels.gateway }} rejects Overdue''s settings or does not answer. The worker''s log names the fault. Orders with a payment at this gateway stay pending.'
      - alert: OverdueWebhookStopped
        expr: 'max by (endpoint) (overdue_webhook_endpoint_stopped) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'A webhook endpoint is stopped'
          description: 'Events for {{ $labels.endpoint }} wait in its queue until you run `overdue webhook resume {{ $labels.endpoint }}`. `overdue webhook list` shows the reason.'
      - alert: OverdueWebhookAway
        expr: 'max by (endpoint) (overdue_webhook_circuit_open) > 0'
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'Deliveries to a webhook endpoint fail'
          description: 'Overdue only probes {{ $labels.endpoint }} with single events until one is accepted. The others wait in its queue and use up no attempts. The log of the role webhooks shows the responses.'
      - alert: OverdueWebhookBacklog
        expr: 'max by (queue) (overdue_queue_messages{queue=~"overdue[.]v1[.]webhook[.].*"}) > 0 and max by (queue) (overdue_queue_consumers{queue=~"overdue[.]v1[.]webhook[.].*"}) == 0'
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: 'Events for a webhook endpoint are not delivered'
          description: 'Events wait in {{ $labels.queue }}, which has had no consumer for an hour: no process has the role webhooks, or the endpoint is stopped or unavailable. Count: {{ $value }}. Waiting events fill the broker''s disk. Run `overdue webhook list`.'
      - alert: OverdueWebhookGivenUp
        expr: 'sum by (endpoint) (increase(overdue_webhook_deliveries_total{outcome=~"exhausted|refused"}[10m])) > 0'
        labels: { severity: warning }
        annotations:
          summary: 'Events for a webhook endpoint were parked'
          description: 'Events for {{ $labels.endpoint }} were parked after failed deliveries. Count: {{ $value | humanize }}. `overdue parked list --endpoint {{ $labels.endpoint }}` shows the reasons. `overdue parked requeue --endpoint {{ $labels.endpoint }}` sends the events again.'
      - alert: OverdueRefundsNeedPerson
        expr: 'max(overdue_refunds_needing_person) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Payments need attention'
          description: 'Payments or refunds are blocked until an operator decides. Count: {{ $value }}. Run `overdue attention`.'
      - alert: OverduePaidOrdersWithoutPayment
        expr: 'max by (gateway) (overdue_paid_orders_without_payment > 2 and (overdue_paid_orders_without_payment_ratio{gateway!="none"} > 0.05 or overdue_paid_orders_without_payment_ratio > 0.5))'
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: 'Paid orders have no payment at their gateway'
          description: 'Recent paid orders have no payment (gateway: {{ $labels.gateway }}). Count: {{ $value }}. If the shop has changed its trade numbers, paid orders can close. Run `overdue doctor`.'
      - alert: OverdueShopTimeZoneWrong
        expr: 'max by (fitting_time_zone) (abs(overdue_shop_time_offset_seconds)) > 0'
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'The shop file''s time_zone does not fit new orders'
          description: 'New orders of the shop are dated in the past or the future. Value of `time_zone` that would fit: {{ $labels.fitting_time_zone }}. Run `overdue doctor`.'
      - alert: OverdueShopOrdersNotWaiting
        expr: 'max by (statuses) (overdue_shop_orders_not_waiting) > 0'
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'No new order of the shop is waiting or paid'
          description: 'The last {{ $value }} orders will not close ({{ $labels.statuses }}). If the shop has a new status for unpaid orders, add it to `waiting`.'
      - alert: OverduePoolExhausted
        expr: 'overdue_database_pool_connections{state="used"} >= on (instance, pool) overdue_database_pool_connections{state="max"}'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'All database connections of a pool are in use'
          description: '{{ $labels.instance }} has no free connection in the pool {{ $labels.pool }}: the database is slow, or the process has too much work.'
      - alert: OverdueWaitsForServer
        expr: 'sum by (instance) (increase(overdue_waits_total[5m])) > 5'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'A process repeatedly waits for a server'
          description: '{{ $labels.instance }} had to retry {{ $value | humanize }} times in five minutes, because the database or the broker was unavailable. Its log names the server.'
      - alert: OverdueMetricsBlind
        expr: 'sum by (instance) (increase(overdue_sample_failures_total[5m])) > 0'
        for: 10m
        labels: { severity: info }
        annotations:
          summary: 'Some metrics are missing'
          description: '{{ $labels.instance }} cannot query the database or the management API, so alerts on their metrics may not fire.'

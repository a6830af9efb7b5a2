# What somebody should be told of. "page" wants a person now, "ticket" one tomorrow. ops/prometheus/alerts.test.yaml shows each one going off;
# ops/runbook.md says what to do. The job is the scrape job: one for each cluster.
groups:
  - name: xcron
    rules:
      - alert: XcronNodeDown
        expr: up{job="xcron"} == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Its claims are sent by the other nodes, where there are any. A node that ended with exit code 70 or 74 is not started again by itself: its last log line says why."

      - alert: XcronNotReady
        expr: xcron_ready{job="xcron"} == 0
        # A start that replays a long log is not ready for some seconds.
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} takes no work"
          description: "GET /readyz on it says why."

      - alert: XcronNoLeader
        expr: max by (job) (xcron_leader{job="xcron"}) == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "no node of {{ $labels.job }} leads"
          description: "Nothing fires and nothing is written until most voters reach each other. Look for nodes that are down, and at the network between them."

      - alert: XcronLeadershipMoves
        expr: sum by (job) (increase(xcron_elections_total{job="xcron"}[30m])) > 5
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value | printf \"%.0f\" }} elections in half an hour"
          description: "A slow disk, a busy processor or a bad network keeps leaders from being heard in time."

      - alert: XcronRestarts
        expr: changes(process_start_time_seconds{job="xcron"}[30m]) > 2
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} started {{ $value }} times in half an hour"
          description: "Its log says what ended it."

      - alert: XcronFiresLate
        expr: histogram_quantile(0.99, sum by (job, le) (rate(xcron_lateness_seconds_bucket{job="xcron"}[5m]))) > 1
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "one callback in a hundred leaves {{ $value | humanizeDuration }} late or more"
          description: "Parked work points to targets that are slow to answer; a slow log or a busy event loop, to the nodes themselves."

      - alert: XcronWorkWaitsForTargets
        expr: sum by (job) (xcron_parked{job="xcron"}) > 1000
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} due times wait for their targets"
          description: "A target gets at most 64 requests at once; this much waits because targets answer slowly. If one can take more, `xcron target set` gives it more."

      - alert: XcronQueueStarved
        # Neither the target nor a configured limit explains the delay. Runs that a circuit breaker releases are old by design.
        expr: max by (job) (xcron_queue_oldest_age_seconds{job="xcron",blocked_by=~"node_concurrency|none",kind!="circuit_breaker"}) > 60
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "runs are {{ $value | humanizeDuration }} overdue because the cluster lacks capacity"
          description: "`xcron target list` shows the queues. Raise `--max-in-flight` or add nodes."

      - alert: XcronQueueBehind
        # A configured limit and a pause delay runs on purpose. XcronTargetDown covers targets that are down, and their retry budgets.
        expr: |
          max by (job, target, task_namespace) (
            xcron_queue_oldest_age_seconds{job="xcron",blocked_by!~"rate_limit|limit_concurrency|target_down|retry_budget|no_sender"}
          ) > 300
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "the oldest queued run for {{ $labels.target }} is {{ $value | humanizeDuration }} overdue"
          description: "`xcron target list` shows what blocks the queue. If the target can handle more requests, raise its concurrency with `xcron target set`."

      - alert: XcronTargetDown
        expr: max by (job, target) (xcron_target_waiting_runs{job="xcron"}) >= 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.target }} is down, and {{ $value }} runs wait for it"
          description: "`xcron target list` shows the reason. Once the target has recovered, `xcron target retry URL` sends the waiting runs at once."

      - alert: XcronAttemptsFail
        expr: |
          sum by (job) (rate(xcron_attempts_total{job="xcron",result=~"failed|error"}[10m]))
            / sum by (job) (rate(xcron_attempts_total{job="xcron",result=~"succeeded|failed|error"}[10m])) > 0.2
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the callbacks fail"
          description: "\"failed\" is an answer other than 2xx, \"error\" no answer. xcron_target_requests_total names the targets."

      - alert: XcronDeadLetters
        # Every node counts those of the whole cluster.
        expr: max by (job) (increase(xcron_dead_letters_total{job="xcron"}[15m])) >= 1
        labels: { severity: ticket }
        annotations:
          summary: "about {{ $value | printf \"%.0f\" }} executions failed for good in a quarter of an hour"
          description: "All their attempts are used up. They are kept 30 days, with the answers that they got."

      - alert: XcronLogSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(xcron_fsync_seconds_bucket{job="xcron"}[10m]))) > 0.1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "the log of {{ $labels.instance }} takes {{ $value | humanizeDuration }} to reach the disk"
          description: "Every acknowledged write waits for it, and a leader that is slow is deposed. `xcron doctor` measures the disk."

      - alert: XcronLogNotCompacted
        # Compacted at 64 MiB, or at half of what the state weighs.
        expr: xcron_log_bytes{job="xcron"} > 1e9
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "the log of {{ $labels.instance }} has {{ $value | humanize1024 }}B"
          description: "A compaction needs space for a copy of the state; the log says when it is postponed."

      - alert: XcronDiskFillsUp
        expr: |
          xcron_disk_free_bytes{job="xcron"} < 1e9
            or predict_linear(xcron_disk_free_bytes{job="xcron"}[6h], 24 * 3600) < 0
        for: 15m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B left, or will have none tomorrow"
          description: "A full disk stops its writes; what was acknowledged is kept."

      - alert: XcronCertificateExpires
        expr: xcron_certificate_expires_timestamp_seconds{job="xcron"} - time() < 7 * 86400
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "the certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "Renew the files of `--tls-cert` and `--tls-key`. The node reads them again by itself; if they cannot be used, its log says why."

      - alert: XcronBehind
        expr: |
          xcron_applied_index{job="xcron"}
            < on (job) group_left () (max by (job) (xcron_commit_index{job="xcron"}) - 50000)
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is more than 50,000 entries behind"
          description: "It takes part, and its own reads are old. It catches up by itself unless its disk or its link is too slow."

      - alert: XcronEventLoopLags
        expr: histogram_quantile(0.99, sum by (instance, job, le) (rate(xcron_loop_lag_seconds_bucket{job="xcron"}[5m]))) > 0.2
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "the event loop of {{ $labels.instance }} is {{ $value | humanizeDuration }} late"
          description: "More work than one core does, a disk that stalls, or a machine that swaps. Leaders are deposed from 0.4 s on."

      - alert: XcronMemoryGrows
        expr: process_resident_memory_bytes{job="xcron"} > 1e9
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanize1024 }}B of memory"
          description: "A node with a million tasks stays near 300 MB."

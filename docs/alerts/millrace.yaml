# Alerts for Millrace. docs/guide/metrics-and-alerts.md says what to do about each.
# They keep the labels of the target, so each database is judged by itself.
groups:
  - name: millrace
    rules:
      - alert: MillraceNoWorker
        expr: |
          millrace_jobs{state="due"} > 0
            unless ignoring (state) millrace_claiming_workers > 0
            unless ignoring (kind, state) millrace_queue_paused == 1
            # An autoscaler may stop all workers while holds and paused groups let no job start.
            unless ignoring (kind, state) millrace_wanted_slots == 0
        for: 3m
        labels: { severity: page }
        annotations:
          summary: 'No worker claims {{ $labels.kind }} from {{ $labels.queue }}'
          description: '{{ $value }} jobs are due.'
      - alert: MillraceWaitsTooLong
        expr: |
          millrace_oldest_due_seconds > 300
            unless ignoring (kind) millrace_queue_paused == 1
            # A backlog behind a limit is intended. MillraceBacklogGrows finds a limit that is too low.
            unless ignoring (kind) millrace_queue_limited == 1
        for: 5m
        labels: { severity: page }
        annotations:
          summary: 'A job of {{ $labels.kind }} in {{ $labels.queue }} has waited for {{ $value | humanizeDuration }}'
      - alert: MillraceBacklogGrows
        expr: |
          sum without (kind) (rate(millrace_jobs_enqueued_total[15m]))
            > 1.1 * sum without (kind, outcome) (rate(millrace_runs_total{outcome="completed"}[15m]))
          and sum without (kind, state) (millrace_jobs{state="due"}) > 1000
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: 'More jobs are enqueued in {{ $labels.queue }} than its workers complete'
      - alert: MillraceRunsFail
        expr: |
          sum without (outcome) (rate(millrace_runs_total{outcome="failed"}[10m]))
            / (
              # Only the histogram counts runs that ended at a wait.
              sum without (outcome) (rate(millrace_run_seconds_count[10m])) > sum without (outcome) (rate(millrace_runs_total[10m]))
                or sum without (outcome) (rate(millrace_runs_total[10m]))
            ) > 0.2
          and sum without (outcome) (increase(millrace_runs_total{outcome="failed"}[10m])) > 10
        for: 5m
        labels: { severity: page }
        annotations:
          summary: '{{ $value | humanizePercentage }} of the runs of {{ $labels.kind }} fail'
      - alert: MillraceJobsDied
        expr: |
          increase(millrace_jobs_dead_total[10m]) > 0
            # The series of a new kind may begin above 0. It then has fewer samples than others of its target.
            or max_over_time(millrace_jobs_dead_total[10m]) > 0
              and count_over_time(millrace_jobs_dead_total[10m]) < ignoring (queue, kind) group_left count_over_time(millrace_workers[10m])
        labels: { severity: ticket }
        annotations:
          summary: 'Jobs of {{ $labels.kind }} have died'
      - alert: MillraceWorkersLost
        expr: sum without (queue, kind) (increase(millrace_runs_lost_total[10m])) > 5
        labels: { severity: ticket }
        annotations:
          summary: 'Workers were killed, or lost their connection, while they ran jobs'
      - alert: MillraceScheduleLate
        expr: millrace_schedule_overdue_seconds > 120
        for: 2m
        labels: { severity: page }
        annotations:
          summary: 'The schedule {{ $labels.schedule }} is late by {{ $value | humanizeDuration }}'
      - alert: MillraceOutboxHalted
        expr: millrace_halted_keys > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $value }} keys of the outbox {{ $labels.outbox }} wait for a dead message'
      - alert: MillraceConsumerBehind
        expr: millrace_consumer_lag > 10000 and deriv(millrace_consumer_lag[15m]) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: '{{ $labels.consumer }} falls behind {{ $labels.stream }}'
      - alert: MillracePauseForgotten
        expr: millrace_queue_paused == 1 and sum without (kind, state) (millrace_jobs{state="due"}) > 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: 'The queue {{ $labels.queue }} is paused, and jobs wait in it'
      - alert: MillraceNotScraped
        expr: |
          group by (job) (last_over_time(millrace_workers[1d])) unless on (job) millrace_workers
            or on () absent(millrace_workers)
        for: 5m
        labels: { severity: page }
        annotations:
          summary: 'Prometheus gets no metrics of Millrace'

# Alerts for Millrace. docs/guide/metrics-and-alerts.md says what to do about each.
groups:
  - name: millrace
    rules:
      - alert: MillraceNoWorker
        expr: |
          millrace_jobs{state="due"} > 0
            unless on (queue, kind) millrace_claiming_workers > 0
            unless on (queue) millrace_queue_paused == 1
            # An autoscaler may stop all workers while holds and paused groups let no job start.
            unless on (queue) millrace_wanted_slots == 0
        for: 3m
        labels: { severity: page }
        annotations:
          summary: 'No worker claims {{ $labels.kind }} from {{ $labels.queue }}'
          description: '{{ $value }} jobs are due.'
      - alert: MillraceWaitsTooLong
        expr: |
          millrace_oldest_due_seconds > 300
            unless on (queue) millrace_queue_paused == 1
            # A backlog behind a limit is intended. MillraceBacklogGrows finds a limit that is too low.
            unless on (queue) millrace_queue_limited == 1
        for: 5m
        labels: { severity: page }
        annotations:
          summary: 'A job of {{ $labels.kind }} in {{ $labels.queue }} has waited for {{ $value | humanizeDuration }}'
      - alert: MillraceBacklogGrows
        expr: |
          sum by (queue) (rate(millrace_jobs_enqueued_total[15m]))
            > 1.1 * sum by (queue) (rate(millrace_runs_total{outcome="completed"}[15m]))
          and sum by (queue) (millrace_jobs{state="due"}) > 1000
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: 'More jobs are enqueued in {{ $labels.queue }} than its workers complete'
      - alert: MillraceRunsFail
        expr: |
          sum by (queue, kind) (rate(millrace_runs_total{outcome="failed"}[10m]))
            / (
              # Only the histogram counts runs that ended at a wait.
              sum by (queue, kind) (rate(millrace_run_seconds_count[10m])) > sum by (queue, kind) (rate(millrace_runs_total[10m]))
                or sum by (queue, kind) (rate(millrace_runs_total[10m]))
            ) > 0.2
          and sum by (queue, kind) (increase(millrace_runs_total{outcome="failed"}[10m])) > 10
        for: 5m
        labels: { severity: page }
        annotations:
          summary: '{{ $value | humanizePercentage }} of the runs of {{ $labels.kind }} fail'
      - alert: MillraceJobsDied
        expr: sum by (queue, kind) (increase(millrace_jobs_dead_total[10m])) > 0
        labels: { severity: ticket }
        annotations:
          summary: 'Jobs of {{ $labels.kind }} have died'
      - alert: MillraceWorkersLost
        expr: sum(increase(millrace_runs_lost_total[10m])) > 5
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
        expr: millrace_queue_paused == 1 and on (queue) sum by (queue) (millrace_jobs{state="due"}) > 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: 'The queue {{ $labels.queue }} is paused, and jobs wait in it'
      - alert: MillraceNotScraped
        expr: absent(millrace_workers)
        for: 5m
        labels: { severity: page }
        annotations:
          summary: 'Prometheus gets no metrics of Millrace'

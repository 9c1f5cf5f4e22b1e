# Alerts for Millrace. docs/reference/metrics.md says what to do about each.
# There is one for each rule of `millrace stats --attention`. They keep the labels of the target, so each database and each member of a fleet is judged by itself.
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
            unless ignoring (queue, state, rule, schedule) millrace_findings{rule="schedule-unserved"}
          # Some jobs are not due until a worker makes them due, such as outbox messages with a key.
          or ignoring (kind, state, rule) (
            millrace_findings{rule="no-worker"} unless ignoring (rule) millrace_wanted_slots == 0
          )
        for: 3m
        labels: { severity: page }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}No worker claims {{ or $labels.kind "jobs" }} from {{ $labels.queue }}'
          description: '{{ if $labels.kind }}{{ $value }} jobs are due.{{ else }}Jobs wait for a worker to make them due.{{ end }}'
      - alert: MillraceWaitsTooLong
        expr: |
          millrace_oldest_due_seconds > 300
            unless millrace_claiming_workers == 0
            unless ignoring (kind) millrace_queue_paused == 1
            # A backlog behind a limit is intended. MillraceBacklogGrows finds a limit that is too low.
            unless ignoring (kind) millrace_queue_limited == 1
        for: 5m
        labels: { severity: page }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}A job of {{ $labels.kind }} in {{ $labels.queue }} has waited for {{ $value | humanizeDuration }}'
      - alert: MillraceBlockedTooLong
        expr: millrace_findings{rule="blocked-too-long"}
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}Work in {{ $labels.queue }} has waited too long for another job or a rate limit'
      - alert: MillraceAlwaysRateLimited
        expr: millrace_findings{rule="always-rate-limited"}
        for: 15m
        labels: { severity: page }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}The queue {{ $labels.queue }} or one of its groups is always rate limited, and completes nothing'
      - alert: MillraceBacklogGrows
        expr: millrace_findings{rule="backlog-grows"}
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}More jobs are enqueued in {{ $labels.queue }} than its workers complete'
      - alert: MillraceWorkersFull
        expr: millrace_findings{rule="workers-full"}
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}All workers of {{ $labels.queue }} are busy'
      - alert: MillraceRunTooLong
        expr: millrace_findings{rule="run-too-long"}
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}A job of {{ $labels.kind }} runs far longer than usual'
      - alert: MillraceWorkflowStuck
        expr: millrace_findings{rule="workflow-stuck"}
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}Workflows of {{ $labels.kind }} wait far longer than usual for a signal'
      - alert: MillraceLockOutlivesRun
        expr: millrace_findings{rule="lock-outlives-run"}
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}A handler holds a lock although its run has ended'
      - alert: MillraceLoginRefused
        expr: millrace_findings{rule="login-refused"}
        for: 5m
        labels: { severity: page }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}The database refuses new logins of a worker'
      - alert: MillraceCommitPending
        expr: millrace_findings{rule="commit-pending"}
        for: 2m
        labels: { severity: page }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}Jobs or events wait for a Citus node to confirm their commit'
      - alert: MillraceCoordinatorDown
        # One alert for all partitions.
        expr: group by (job) (millrace_findings{rule="coordinator-down"})
        for: 2m
        labels: { severity: page }
        annotations:
          summary: 'The Citus coordinator does not respond'
      - alert: MillraceRunsFail
        expr: millrace_findings{rule="runs-fail"}
        for: 5m
        labels: { severity: page }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}Many runs of {{ $labels.kind }} fail'
      - alert: MillraceKeepsFailing
        expr: millrace_findings{rule="keeps-failing"}
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}A job of {{ $labels.kind }} keeps failing'
      - alert: MillraceRunsRefused
        expr: millrace_findings{rule="runs-refused"}
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}Jobs of {{ $labels.kind }} are refused, and wait until someone continues them'
      - alert: MillracePatchMissing
        expr: millrace_findings{rule="patch-missing"}
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}Workflows of {{ $labels.kind }} wait for code that has their patch'
      - alert: MillraceProviderDown
        expr: millrace_findings{rule="provider-down"}
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}The provider of queue {{ $labels.queue }} is down'
      - alert: MillraceJobsDied
        expr: millrace_findings{rule="jobs-died"}
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}Jobs of {{ $labels.kind }} have died'
      - alert: MillraceErrorAfterTransaction
        expr: millrace_findings{rule="error-after-transaction"}
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}Jobs of {{ $labels.kind }} had an error after their transaction'
      - alert: MillraceWorkersLost
        expr: millrace_findings{rule="runs-lost"}
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}Workers were killed, blocked or disconnected while they ran jobs'
      - alert: MillraceLeasesExpired
        expr: millrace_findings{rule="leases-expired"}
        for: 3m
        labels: { severity: page }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}No worker takes over the jobs of lost workers'
      - alert: MillraceScheduleUnserved
        expr: millrace_findings{rule="schedule-unserved"}
        for: 3m
        labels: { severity: page }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}No worker has a handler for {{ $labels.kind }}, which the schedule {{ $labels.schedule }} enqueues'
      - alert: MillraceScheduleFailed
        expr: millrace_findings{rule="schedule-failed"}
        labels: { severity: page }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}The last job of the schedule {{ $labels.schedule }} has died, or keeps failing'
      - alert: MillraceScheduleBlocked
        expr: millrace_findings{rule="schedule-blocked"}
        labels: { severity: page }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}A hung run blocks the schedule {{ $labels.schedule }}'
      - alert: MillraceScheduleDropsTimes
        expr: millrace_findings{rule="schedule-drops-times"}
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}The schedule {{ $labels.schedule }} drops times, because its key has the scope record'
      - alert: MillraceScheduleLate
        expr: millrace_schedule_overdue_seconds > 120
        for: 2m
        labels: { severity: page }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}{{ with $labels.schedule }}The schedule {{ . }}{{ else }}A schedule of {{ $labels.kind }}{{ end }} is late by {{ $value | humanizeDuration }}'
      - alert: MillraceOutboxHalted
        expr: millrace_halted_keys > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}{{ $value }} keys of the outbox {{ $labels.outbox }} wait for a dead message'
      - alert: MillraceConsumerStopped
        expr: millrace_findings{rule="consumer-stopped"}
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}A consumer of {{ $labels.stream }} is behind, and no process runs it'
      - alert: MillraceConsumerBehind
        expr: millrace_findings{rule="consumer-behind"}
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}A consumer of {{ $labels.stream }} is far behind'
      - alert: MillraceConsumerStuck
        expr: millrace_findings{rule="consumer-stuck"}
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}A consumer of {{ $labels.stream }} runs, but does not advance'
      - alert: MillracePauseForgotten
        expr: millrace_findings{rule="pause-forgotten"}
        labels: { severity: ticket }
        annotations:
          summary: '{{ with $labels.member }}{{ . }}: {{ end }}The queue {{ $labels.queue }} or one of its groups is paused or on hold for long'
      - alert: MillraceMemberDown
        expr: millrace_member_up == 0
        for: 3m
        labels: { severity: page }
        annotations:
          summary: 'The member {{ $labels.member }} cannot be read'
      - alert: MillraceNotScraped
        # A fleet whose members are all down is still scraped.
        expr: |
          group by (job) (last_over_time(millrace_workers[1d]) or last_over_time(millrace_member_up[1d]))
            unless on (job) (millrace_workers or millrace_member_up)
            or on () absent(millrace_workers or millrace_member_up)
        for: 5m
        labels: { severity: page }
        annotations:
          summary: 'Prometheus gets no metrics of Millrace'

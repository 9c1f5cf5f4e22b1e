# promtool test rules test/metrics/alerts.yaml
rule_files: [../../docs/alerts/millrace.yaml]
evaluation_interval: 1m
tests:
  - name: jobs are due and no worker claims them, unless the queue is paused
    interval: 1m
    input_series:
      - { series: 'millrace_jobs{queue="mail",kind="a",state="due"}', values: '5x20' }
      - { series: 'millrace_claiming_workers{queue="mail",kind="a"}', values: '0x20' }
      - { series: 'millrace_jobs{queue="mail",kind="b",state="due"}', values: '5x20' }
      - { series: 'millrace_claiming_workers{queue="mail",kind="b"}', values: '1x20' }
      - { series: 'millrace_queue_paused{queue="mail"}', values: '0x20' }
      - { series: 'millrace_jobs{queue="off",kind="a",state="due"}', values: '5x20' }
      - { series: 'millrace_claiming_workers{queue="off",kind="a"}', values: '0x20' }
      - { series: 'millrace_queue_paused{queue="off"}', values: '1x20' }
      - { series: 'millrace_workers', values: '1x20' }
    alert_rule_test:
      - alertname: MillraceNoWorker
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: page, queue: mail, kind: a, state: due }
            exp_annotations:
              { summary: 'No worker claims a from mail', description: '5 jobs are due.' }
      - { alertname: MillraceNotScraped, eval_time: 10m, exp_alerts: [] }
  - name: jobs that a worker must first make due raise the alert, and due jobs raise it only once
    interval: 1m
    input_series:
      - { series: 'millrace_jobs{queue="keyed",kind="a",state="due"}', values: '0x20' }
      - { series: 'millrace_findings{rule="no-worker",queue="keyed"}', values: '1x20' }
      - { series: 'millrace_wanted_slots{queue="keyed"}', values: '3x20' }
      - { series: 'millrace_jobs{queue="mail",kind="a",state="due"}', values: '5x20' }
      - { series: 'millrace_findings{rule="no-worker",queue="mail"}', values: '1x20' }
      - { series: 'millrace_findings{rule="no-worker",queue="full"}', values: '1x20' }
      - { series: 'millrace_wanted_slots{queue="full"}', values: '0x20' }
    alert_rule_test:
      - { alertname: MillraceNoWorker, eval_time: 2m, exp_alerts: [] }
      - alertname: MillraceNoWorker
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: page, queue: keyed, rule: no-worker }
            exp_annotations:
              summary: No worker claims jobs from keyed
              description: Jobs wait for a worker to make them due.
          - exp_labels: { severity: page, queue: mail, kind: a, state: due }
            exp_annotations:
              { summary: 'No worker claims a from mail', description: '5 jobs are due.' }
  - name: a job waits too long, unless the queue is paused
    interval: 1m
    input_series:
      - { series: 'millrace_oldest_due_seconds{queue="mail",kind="a"}', values: '0+60x20' }
      - { series: 'millrace_queue_paused{queue="mail"}', values: '0x20' }
      - { series: 'millrace_oldest_due_seconds{queue="off",kind="a"}', values: '0+60x20' }
      - { series: 'millrace_queue_paused{queue="off"}', values: '1x20' }
    alert_rule_test:
      - { alertname: MillraceWaitsTooLong, eval_time: 10m, exp_alerts: [] }
      - alertname: MillraceWaitsTooLong
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: page, queue: mail, kind: a }
            exp_annotations: { summary: 'A job of a in mail has waited for 11m 0s' }
  - name: a backlog behind a limit may wait
    interval: 1m
    input_series:
      - { series: 'millrace_oldest_due_seconds{queue="sync",kind="a"}', values: '0+60x60' }
      - { series: 'millrace_queue_limited{queue="sync"}', values: '1x44 0x16' }
    alert_rule_test:
      - { alertname: MillraceWaitsTooLong, eval_time: 40m, exp_alerts: [] }
      # The limit is no longer the cause.
      - alertname: MillraceWaitsTooLong
        eval_time: 50m
        exp_alerts:
          - exp_labels: { severity: page, queue: sync, kind: a }
            exp_annotations: { summary: 'A job of a in sync has waited for 50m 0s' }
  - name: a limited queue needs a worker, unless none of its jobs may start
    interval: 1m
    input_series:
      - { series: 'millrace_jobs{queue="rate",kind="a",state="due"}', values: '5x20' }
      - { series: 'millrace_queue_limited{queue="rate"}', values: '1x20' }
      - { series: 'millrace_wanted_slots{queue="rate"}', values: '1x20' }
      - { series: 'millrace_jobs{queue="held",kind="a",state="due"}', values: '5x20' }
      - { series: 'millrace_queue_limited{queue="held"}', values: '1x20' }
      - { series: 'millrace_wanted_slots{queue="held"}', values: '0x20' }
    alert_rule_test:
      - alertname: MillraceNoWorker
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: page, queue: rate, kind: a, state: due }
            exp_annotations:
              { summary: 'No worker claims a from rate', description: '5 jobs are due.' }
  - name: an alert ends with its finding
    interval: 1m
    input_series:
      - { series: 'millrace_findings{rule="jobs-died",kind="a"}', values: '_x10 1x5 stale' }
    alert_rule_test:
      - { alertname: MillraceJobsDied, eval_time: 9m, exp_alerts: [] }
      - alertname: MillraceJobsDied
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: ticket, rule: jobs-died, kind: a }
            exp_annotations: { summary: 'Jobs of a have died' }
      - { alertname: MillraceJobsDied, eval_time: 16m, exp_alerts: [] }
  - name: a schedule is late, and nobody scrapes
    interval: 1m
    input_series:
      - { series: 'millrace_schedule_overdue_seconds{schedule="totals"}', values: '0+60x20' }
      - { series: 'millrace_schedule_overdue_seconds{kind="digest"}', values: '0+60x20' }
    alert_rule_test:
      - alertname: MillraceScheduleLate
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: page, schedule: totals }
            exp_annotations: { summary: 'The schedule totals is late by 5m 0s' }
          - exp_labels: { severity: page, kind: digest }
            exp_annotations: { summary: 'A schedule of digest is late by 5m 0s' }
      - alertname: MillraceNotScraped
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: page }
            exp_annotations: { summary: 'Prometheus gets no metrics of Millrace' }
  - name: an outbox is halted
    interval: 1m
    input_series:
      - { series: 'millrace_halted_keys{outbox="hooks"}', values: '2x90' }
    alert_rule_test:
      - alertname: MillraceOutboxHalted
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: ticket, outbox: hooks }
            exp_annotations: { summary: '2 keys of the outbox hooks wait for a dead message' }
  - name: one database does not silence or raise the alerts of another
    interval: 1m
    input_series:
      - { series: 'millrace_jobs{job="prod",queue="q",kind="a",state="due"}', values: '5x20' }
      - { series: 'millrace_oldest_due_seconds{job="prod",queue="q",kind="a"}', values: '600x20' }
      - { series: 'millrace_findings{job="prod",rule="runs-fail",kind="a"}', values: '1x20' }
      - {
          series: 'millrace_findings{job="test",rule="schedule-unserved",schedule="s",kind="a"}',
          values: '1x20',
        }
      - { series: 'millrace_claiming_workers{job="test",queue="q",kind="a"}', values: '1x20' }
      - { series: 'millrace_queue_paused{job="test",queue="q"}', values: '1x90' }
      - { series: 'millrace_queue_limited{job="test",queue="q"}', values: '1x20' }
      - { series: 'millrace_wanted_slots{job="test",queue="q"}', values: '0x20' }
      - { series: 'millrace_workers{job="prod"}', values: '0x20' }
      - { series: 'millrace_workers{job="test",instance="old"}', values: '1x10' }
      - { series: 'millrace_workers{job="test",instance="new"}', values: '_x10 1x80' }
    alert_rule_test:
      - alertname: MillraceNoWorker
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: page, job: prod, queue: q, kind: a, state: due }
            exp_annotations:
              { summary: 'No worker claims a from q', description: '5 jobs are due.' }
      - alertname: MillraceWaitsTooLong
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: page, job: prod, queue: q, kind: a }
            exp_annotations: { summary: 'A job of a in q has waited for 10m 0s' }
      - alertname: MillraceRunsFail
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: page, job: prod, rule: runs-fail, kind: a }
            exp_annotations: { summary: 'Many runs of a fail' }
      - alertname: MillraceNotScraped
        eval_time: 40m
        exp_alerts:
          - exp_labels: { severity: page, job: prod }
            exp_annotations: { summary: 'Prometheus gets no metrics of Millrace' }
  - name: one member does not silence the alerts of another
    interval: 1m
    input_series:
      - { series: 'millrace_jobs{member="acme",queue="q",kind="a",state="due"}', values: '5x20' }
      - { series: 'millrace_jobs{member="globex",queue="q",kind="a",state="due"}', values: '5x20' }
      - { series: 'millrace_claiming_workers{member="globex",queue="q",kind="a"}', values: '1x20' }
      - { series: 'millrace_queue_paused{member="globex",queue="q"}', values: '1x20' }
      - { series: 'millrace_wanted_slots{member="globex",queue="q"}', values: '0x20' }
    alert_rule_test:
      - alertname: MillraceNoWorker
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: page, member: acme, queue: q, kind: a, state: due }
            exp_annotations:
              { summary: 'acme: No worker claims a from q', description: '5 jobs are due.' }
  - name: the logins of a worker are refused for five minutes, and later work again
    interval: 1m
    input_series:
      - { series: 'millrace_findings{rule="login-refused"}', values: '1x9 stale' }
      - { series: 'millrace_findings{rule="login-refused",member="acme"}', values: '1x9 stale' }
      - { series: 'millrace_findings{rule="login-refused",member="brief"}', values: '1x2 stale' }
    alert_rule_test:
      - { alertname: MillraceLoginRefused, eval_time: 4m, exp_alerts: [] }
      - alertname: MillraceLoginRefused
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: page, rule: login-refused }
            exp_annotations: { summary: The database refuses new logins of a worker }
          - exp_labels: { severity: page, rule: login-refused, member: acme }
            exp_annotations: { summary: 'acme: The database refuses new logins of a worker' }
      - { alertname: MillraceLoginRefused, eval_time: 11m, exp_alerts: [] }
  - name: a member is down, another is removed, and later the exporter stops
    interval: 1m
    input_series:
      - { series: 'millrace_member_up{job="f",member="acme"}', values: '1x4 0x20 stale' }
      - { series: 'millrace_workers{job="f",member="acme"}', values: '1x4 stale' }
      - { series: 'millrace_member_up{job="f",member="globex"}', values: '1x4 stale' }
    alert_rule_test:
      - { alertname: MillraceMemberDown, eval_time: 7m, exp_alerts: [] }
      - alertname: MillraceMemberDown
        eval_time: 8m
        exp_alerts:
          - exp_labels: { severity: page, job: f, member: acme }
            exp_annotations: { summary: 'The member acme cannot be read' }
      - { alertname: MillraceNotScraped, eval_time: 20m, exp_alerts: [] }
      - alertname: MillraceNotScraped
        eval_time: 35m
        exp_alerts:
          - exp_labels: { severity: page, job: f }
            exp_annotations: { summary: 'Prometheus gets no metrics of Millrace' }

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { hasPromtool, promtool } from '../support/promtool.ts'

const GUIDE = readFileSync(new URL('../../docs/guide/monitoring.md', import.meta.url), 'utf8')

function yamlWith(text: string): string {
  const blocks = [...GUIDE.matchAll(/```yaml\n(.*?)```/gs)].map(([, block = '']) => block)
  return blocks.find((block) => block.includes(text)) ?? ''
}

/** Runs unit tests of promtool, with the alerts of the guide. */
function check(tests: readonly object[]): string {
  const folder = mkdtempSync(join(tmpdir(), 'millrace-queries-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'rules.yaml'), yamlWith('alert:'))
  writeFileSync(join(folder, 'tests.yaml'), JSON.stringify({ rule_files: ['rules.yaml'], tests }))
  return promtool(['test', 'rules', join(folder, 'tests.yaml')])
}

const WORKERS = 'millrace_workers'
const WANTED = 'millrace_wanted_slots{queue="media"}'
const OVERDUE = 'millrace_schedule_overdue_seconds{schedule="nightly"}'

test.skipIf(!hasPromtool)('the KEDA example tells an idle queue from a lost exporter', () => {
  const example = yamlWith('triggers:')
  expect(example).toContain("ignoreNullValues: 'false'")
  expect(example).toMatch(/^fallback: .*replicas: [1-9]/m)
  const [, expr] = /query: (.*)/.exec(example) ?? []
  const cases: readonly (readonly [series: Record<string, string>, result: readonly number[]])[] = [
    [{ [WORKERS]: '1 1', [WANTED]: '25 25' }, [25]],
    [{ [WORKERS]: '0 0', [WANTED]: '0 0', [OVERDUE]: '0 30' }, [1]],
    [{ [WORKERS]: '2 2' }, [0]],
    [{ [WORKERS]: '1 stale', [WANTED]: '25 stale', [OVERDUE]: '0 stale' }, []],
  ]
  const tests = cases.map(([input, result]) => ({
    interval: '1m',
    input_series: Object.entries(input).map(([series, values]) => ({ series, values })),
    promql_expr_test: [
      { expr, eval_time: '1m', exp_samples: result.map((value) => ({ labels: '{}', value })) },
    ],
  }))
  expect(check(tests)).toMatch(/SUCCESS\s*$/)
})

test.skipIf(!hasPromtool)('the alerts on enqueues fire for a stopped producer and a loop', () => {
  const cases = [
    ['OrdersStopped', 'order', '0+5x60', false],
    ['OrdersStopped', 'order', '0+5x30 150x30', true],
    ['OrdersStopped', 'order', '0+5x50 250x10', false],
    ['OrdersStopped', 'order', '0+5x30 stale', false],
    ['OrdersStopped', 'other', '0x60', false],
    ['SyncsSurge', 'crm-sync', '0+90x60', false],
    ['SyncsSurge', 'crm-sync', '0+10x40 400+500x20', true],
    ['SyncsSurge', 'crm-sync', '0+10x52 5000+10x8', false],
  ] as const
  const tests = cases.map(([alertname, kind, values, fires]) => ({
    interval: '1m',
    input_series: [{ series: `millrace_jobs_enqueued_total{queue="q",kind="${kind}"}`, values }],
    alert_rule_test: [{ alertname, eval_time: '60m', exp_alerts: fires ? [{}] : [] }],
  }))
  expect(check(tests)).toMatch(/SUCCESS\s*$/)
})

import { startServer } from '../../support/postgres-server.ts'
import { runSql } from '../../support/sql.ts'
import type { TortureArgs } from '../options.ts'
import { stormWorkflows } from './storm.ts'

const MAX_SHOWN = 30
const OUTCOMES = `
select string_agg(count || ' ' || outcome, ', ' order by outcome) as text
from (select outcome, count(*) from millrace.timeline group by outcome) counted`

/** Resolves to whether all workflows ended as the model says, and the ledger balances. */
export async function workflowsScenario(
  args: TortureArgs,
  print: (line: string) => void,
): Promise<boolean> {
  const [seed, minutes] = [args.number('seed', Date.now() % 1e6), args.number('minutes', 10)]
  const load = {
    workers: args.number('workers', 3),
    perSecond: args.number('rate', 10),
    ordersPerSecond: args.number('orders', 4),
  }
  print(`torture: workflows, seed ${seed}, ${minutes} minutes`)
  await using server = await startServer({ settings: { max_connections: '300' } })
  const url = await server.createDatabase('torture')
  const options = { seed, durationMs: minutes * 60_000, maxFaultIntervalMs: 10_000, ...load }
  const { started, jobs, effects, ledger, violations, ...report } = await stormWorkflows(
    url,
    options,
  )
  const distinct = new Set(effects.map(({ name }) => name)).size
  const transactions = effects.filter(({ key }) => key === null).length
  const [outcomes] = await runSql(url, OUTCOMES)
  print(`${started.length} workflows with ${jobs.length - started.length} children`)
  print(
    `${distinct} effects, ${transactions} in transactions; ${effects.length - distinct} repeats`,
  )
  const counts = Object.entries(ledger.counts).map(([name, count]) => `${count} ${name}`)
  print(`ledger: ${ledger.placed.length} orders, ${counts.join(', ')}`)
  print(`operator: ${counted(ledger.operations)}`)
  print(`faults: ${counted(report.faults)}`)
  print(`journal: ${String(outcomes?.['text'])}`)
  print(`failed statements: ${counted(report.failedStatements)}`)
  print([`${violations.length} violations`, ...violations.slice(0, MAX_SHOWN)].join('\n  '))
  return violations.length === 0
}

function counted(lines: readonly string[]): string {
  const counts = new Map<string, number>()
  for (const line of lines.toSorted()) counts.set(line, (counts.get(line) ?? 0) + 1)
  return [...counts].map(([line, count]) => `${count} × ${line}`).join(', ') || 'none'
}

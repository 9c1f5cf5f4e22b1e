import { readdirSync, readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { bullmqScenarios } from './bullmq/scenarios.ts'
import { dbosScenarios } from './dbos/scenarios.ts'
import { EXEMPTIONS } from './exemptions.ts'
import { graphileScenarios } from './graphile-worker/scenarios.ts'
import { inngestScenarios } from './inngest/scenarios.ts'
import { pgBossScenarios } from './pg-boss/scenarios.ts'
import type { Scenario } from './scenario.ts'

const SCENARIOS: Readonly<Record<string, readonly Scenario<never>[]>> = {
  'pg-boss': pgBossScenarios,
  'graphile-worker': graphileScenarios,
  BullMQ: bullmqScenarios,
  DBOS: dbosScenarios,
  Inngest: inngestScenarios,
}

const folder = new URL('../../docs/guide/', import.meta.url)
const pages = readdirSync(folder)
  .filter((name) => /^(?:from-.*|coming-from|comparison)\.md$/.test(name))
  .map((name) => readFileSync(new URL(name, folder), 'utf8'))

test('each table of the migration guides has a column for a peer with scenarios', () => {
  const headers = pages.flatMap(tablesOf).map(([header = []]) => header)
  expect(headers).not.toEqual([])
  expect(headers.filter((header) => !header.some((cell) => cell in SCENARIOS))).toEqual([])
})

describe.each(Object.entries(SCENARIOS))('%s', (peer, scenarios) => {
  const rows = pages.flatMap((page) => rowsOf(page, peer))
  const tested = scenarios.flatMap((scenario) => scenario.rows)
  const exempt = Object.keys(EXEMPTIONS[peer] ?? {})

  test('each row of the guides has either a scenario or an exemption', () => {
    expect(rows.filter((row) => tested.includes(row) === exempt.includes(row))).toEqual([])
  })

  test('scenarios and exemptions name only rows that exist', () => {
    expect([...tested, ...exempt].filter((row) => !rows.includes(row))).toEqual([])
  })

  test('the guides state each difference that a scenario asserts', () => {
    const text = pages
      .filter((page) => rowsOf(page, peer).length > 0)
      .join()
      .replaceAll(/\s+/g, ' ')
    const stated = scenarios.flatMap((each) => ('differs' in each ? each.differs.stated : []))
    expect(stated.filter((words) => !text.includes(words))).toEqual([])
  })
})

/** The cells in the peer's columns, or the labels of rows that have one. An empty cell or "no" maps nothing. */
function rowsOf(page: string, peer: string): string[] {
  return tablesOf(page).flatMap(([header = [], _rule, ...rows]) =>
    rows.flatMap((cells) => {
      const cell = cells[header.indexOf(peer)] ?? ''
      if (cell === '' || cell === 'no') return []
      return header[0] === '' ? cells.slice(0, 1) : cell
    }),
  )
}

function tablesOf(page: string): string[][][] {
  return (page.match(/^(?:\|.*\n)+/gm) ?? []).map((table) => table.trim().split('\n').map(cellsOf))
}

function cellsOf(line: string): string[] {
  return line
    .split(/(?<!\\)\|/)
    .slice(1, -1)
    .map((cell) => cell.trim())
}

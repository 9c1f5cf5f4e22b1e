import { Client } from 'pg'
import { createManualClock } from '../../../../src/core/time/manual-clock.ts'
import { createEngine } from '../../../../src/database/connect.ts'
import { openSettings } from '../../../../src/open-options.ts'
import { connect, createSharedDatabase } from '../../../../src/client.ts'
import { freshDatabase } from '../../../support/database.ts'
import { DEFAULT_TEMPLATE } from '../../../support/migrated-template.ts'
import { NOON } from '../../../support/mill.ts'
import { ENQUEUE_SCENARIOS } from './enqueue-scenarios.ts'
import { createRecorder } from './recorder.ts'
import type { Sample } from './recorder.ts'
import type { ScenarioContext } from './scenario.ts'
import { MEMBER_SCENARIOS, POLLING_SCENARIOS, WORKER_SCENARIOS } from './worker-scenarios.ts'
import { WORKFLOW_SCENARIOS } from './workflow-scenarios.ts'
import { LIMIT_SCENARIOS } from './limit-scenarios.ts'

const SCENARIOS = {
  ...ENQUEUE_SCENARIOS,
  ...WORKER_SCENARIOS,
  ...POLLING_SCENARIOS,
  ...WORKFLOW_SCENARIOS,
  ...LIMIT_SCENARIOS,
  ...MEMBER_SCENARIOS,
}

const TICK_MS = 1_000
const MAX_TICKS = 300

/** Runs each scenario with a new client on empty tables, and returns what the clients sent. */
export async function recordWorkload(): Promise<readonly Sample[]> {
  await using database = await freshDatabase(DEFAULT_TEMPLATE)
  const [sql, application] = [new Client(database.url), new Client(database.url)]
  await Promise.all([sql.connect(), application.connect()])
  await using _ = { [Symbol.asyncDispose]: () => sql.end().then(() => application.end()) }
  const recorder = await createRecorder(sql)

  for (const [name, scenario] of Object.entries(SCENARIOS)) {
    // The checks at the start are sent only once.
    recorder.scenario = null
    const clock = createManualClock(NOON)
    const engine = recorder.wrap(await createEngine(database.url))
    const wake = name in POLLING_SCENARIOS ? 'poll' : 'listen'
    const settings = openSettings({ logger: false, wake }, false)
    const shared =
      name in MEMBER_SCENARIOS ? createSharedDatabase(engine, settings, clock) : undefined
    const mill = await (shared?.connect(settings, 'acme') ?? connect(engine, settings, clock))
    recorder.scenario = name

    const advance: ScenarioContext['advance'] = async (ms) => {
      await recorder.idle()
      clock.advance(ms)
      await recorder.idle()
    }
    const until: ScenarioContext['until'] = async (isDone) => {
      await recorder.idle()
      for (let ticks = 0; !(await isDone()); ticks += 1) {
        if (ticks === MAX_TICKS) throw new Error(`${name}: never true: ${String(isDone)}`)
        await advance(TICK_MS)
      }
    }
    const settled: ScenarioContext['settled'] = async (call) => {
      let isSettled = false
      void call.catch(() => {}).then(() => (isSettled = true))
      await until(() => isSettled)
      return call
    }
    const drained = (): Promise<void> =>
      until(async () => {
        const live = 'select from millrace.ready union all select from millrace.leases'
        return (await sql.query(live)).rowCount === 0
      })

    await scenario({ mill, clock, recorder, application, advance, until, settled, drained })
    await settled(mill.close())
    await shared?.close()
    const used = Object.keys(recorder.samples[0]?.tables ?? {})
    await sql.query(used.map((table) => `delete from millrace.${table}`).join('; '))
  }
  return recorder.samples
}

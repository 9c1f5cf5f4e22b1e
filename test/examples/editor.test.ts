// @module-tag slow
import { defineJob, typed } from 'millrace'
import { fakeEffect, testMill } from 'millrace/testing'
import { expect, test } from 'vitest'
import { loadCode } from '../docs/crashes/load.ts'
import { runScenario } from '../docs/crashes/scenario.ts'
import { filesIn, sourcesIn } from '../docs/crashes/sources.ts'
import { freshDatabase } from '../support/database.ts'
import { DEFAULT_TEMPLATE } from '../support/migrated-template.ts'
import { until } from '../support/until.ts'
import { EDITOR_SCENARIOS } from './editor-scenarios.ts'
import { startProcess } from './processes.ts'

const examples = filesIn('src').flatMap(sourcesIn)
const workers = examples.filter(({ code }) => /^await .*\.(run|work)\(/m.test(code))
const claims = examples.filter(({ code }) => code.includes('mill.claim('))
const charge = defineJob('charge', { input: typed<{ cents: number }>() })

test.each(EDITOR_SCENARIOS)('$at.0: $title', async (scenario) => {
  expect(await runScenario(scenario)).toEqual([])
})

test('the doc comments have workers and manual claims', () => {
  expect(workers).not.toEqual([])
  expect(claims).not.toEqual([])
})

test.each(workers)('$path: the copied worker exits', async ({ code }) => {
  await using database = await freshDatabase(DEFAULT_TEMPLATE)
  const program = `
    import { defineHandlers, defineJob, open } from 'millrace'
    const mill = await open({ env: 'DATABASE_URL' })
    const greet = defineJob('greet')
    const handlers = defineHandlers().handle(greet, () => console.log('handled'))
    await mill.enqueue(greet)
    process.on('exit', (code) => console.log('exit', code))
    ${code}`
  const worker = startProcess(`node --input-type=module <<'END'\n${program}\nEND`, database.url)
  await until(() => worker.output().includes('handled'))
  if (/shutdownSignal|mill\.work\(/.test(code)) void worker.stop()
  await expect.poll(worker.output).toBe('handled\nexit 0\n')
})

test.each(claims)('$path: a claim charges once if a response is lost', async ({ path }) => {
  await using mill = await testMill()
  const debit = fakeEffect<number>('debit')
  let requests = 0
  async function chargeCard(cents: number, options: object): Promise<void> {
    await debit(cents, options)
    if (++requests === 1) throw new Error('the connection was reset')
  }
  const code = loadCode([path, 'mill.claim('], { mill, charge, chargeCard })
  const { id } = await mill.enqueue(charge, { cents: 500 })
  await until(async () => {
    await Promise.allSettled([code.execute()])
    mill.advance('10m')
    return (await mill.jobs.get(id))?.state === 'completed'
  })
  expect({ requests, applied: debit.applied }).toEqual({ requests: 2, applied: [500] })
})

test('the claim loop continues after an error, and skips a job whose lease has expired', async () => {
  await using mill = await testMill()
  const requests: number[] = []
  async function chargeCard(cents: number): Promise<void> {
    mill.advance('3m')
    if (requests.push(cents) === 1) throw new Error('503')
  }
  for (const cents of [1, 2, 3]) await mill.enqueue(charge, { cents })
  await loadCode(['src/mill.ts', 'mill.claim('], { mill, charge, chargeCard }).execute()
  expect(requests).toEqual([1, 2])
})

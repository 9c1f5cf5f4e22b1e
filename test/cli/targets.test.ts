import { once } from 'node:events'
import { defineJob, InvalidOptionError } from 'millrace'
import { metrics } from 'millrace/metrics'
import { expect, onTestFinished, test } from 'vitest'
import { boardOf } from '../dashboard/board.ts'
import { millrace, millraceProcess, moduleFolder, startMillrace } from '../support/command-line.ts'
import { setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

const COMMANDS = [['stats', '--attention'], ['doctor'], ['metrics']]
const TARGETS = ['--target', 'a=*=1m', '--target', 'other=1h', '--json']
const RULE = 'waits-too-long'

/** A job has waited for a rate for two minutes, which only a target makes a finding. */
async function setUpBacklog(): Promise<Setup> {
  const t = await setup()
  const visit = defineJob('visit', { queue: 'a=b' })
  await t.mill.queues.limit('a=b', { rate: { limit: 1, per: '1h' } })
  const { id } = await t.mill.enqueue(visit)
  await t.mill
    .worker()
    .handle(visit, () => undefined)
    .start()
  await t.mill.jobs.wait(id)
  await t.mill.enqueue(visit)
  await t.sql.query("update ready set due_at = due_at - interval '2 minutes'")
  await until(async () => (await t.mill.workers.list()).length > 0)
  return t
}

test('commands, the exporter and the metrics of the dashboard apply targets', async () => {
  await using t = await setUpBacklog()
  const targets = { 'a=b': '1m' } as const
  expect(await metrics(t.mill).text()).not.toContain(RULE)
  expect(await metrics(t.mill, { targets }).text()).toContain(RULE)
  expect((await boardOf(t.mill, { targets }).get('metrics')).text).toContain(RULE)
  expect(() => metrics(t.mill, { targets: { mail: -1 } })).toThrow(InvalidOptionError)
  for (const command of COMMANDS) {
    const { out } = await millrace([
      ...command,
      ...TARGETS,
      '--database',
      t.url,
      '--schema',
      t.schema,
    ])
    expect(out).toContain(RULE)
  }
})

test('targets apply to the members of a fleet', { tags: ['slow'] }, async () => {
  await using t = await setUpBacklog()
  const members = { acme: { database: t.url, schema: t.schema } }
  await using folder = await moduleFolder({
    'fleet.mjs': `export default ${JSON.stringify({ members })}`,
  })
  const args = [...TARGETS, '--fleet', folder.path('fleet.mjs')]
  for (const command of COMMANDS)
    expect((await millraceProcess([...command, ...args])).out).toContain(RULE)

  const server = startMillrace(['dashboard', '--port', '0', ...args])
  onTestFinished(() => void server.kill())
  const { url } = JSON.parse(String(await once(server.stdout, 'data')))
  await until(async () => (await (await fetch(new URL('metrics', url))).text()).includes(RULE))
})

test.each(['mail', '1m', '=1m', 'mail=', 'mail=30', 'mail=0s'])(
  '--target %s is rejected without a database',
  async (text) => {
    expect(await millrace(['doctor', '--target', text])).toMatchObject({
      code: 2,
      err: expect.stringContaining('like mail=1m'),
    })
  },
)

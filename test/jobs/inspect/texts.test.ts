import { expect, test } from 'vitest'
import { defineJob, InvalidOptionError, JsonText, typed } from '../../../src/index.ts'
import { setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const anything = defineJob('anything', {
  input: typed<unknown>(),
  result: typed<unknown>(),
  carry: { seen: 0 },
})

test('`text: true` returns the documents exactly as they are stored', async () => {
  await using t = await setup()
  const { mill } = t
  const input = new JsonText('{"account": 9007199254740993, "account": 1.0}')
  const { id } = await mill.enqueue(anything, input, { delay: '1h' })
  const pending = await mill.jobs.get(id, { text: true })
  expect(pending).toMatchObject({ state: 'pending', waiting: 'scheduled', input, carry: null })
  await mill.jobs.reschedule(id, { delay: 0 })
  const worker = mill.worker().handle(anything, (_input, run) => {
    run.carry.seen += 1
    if (run.number === 1) return run.pause({ for: 1 })
    run.attach({ pages: 2 })
    return { ok: true }
  })
  await worker.start()
  await until(async () => (await mill.jobs.get(id))?.state === 'completed')
  const job = await mill.jobs.get(id, { text: true })
  if (job?.state !== 'completed') throw new Error('it is completed')
  expect(job.input.text).toBe(input.text)
  expect(job.carry?.text).toBe('{"seen":1}')
  expect(job.result?.text).toBe('{"ok":true}')
  expect(job.attachment?.text).toBe('{"pages":2}')
  expect(await mill.jobs.get('no id', { text: true })).toBeNull()
})

test.each([null, [], { texts: true }, { text: 'yes' }])(
  'get rejects the options %j',
  async (options) => {
    await using t = await setup()
    // @ts-expect-error -- JavaScript callers may pass any value
    await expect(t.mill.jobs.get('no id', options)).rejects.toThrow(InvalidOptionError)
  },
)

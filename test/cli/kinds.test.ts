import { defineJob, defineOutbox, typed } from 'millrace'
import type { HookInput } from 'millrace'
import { expect, test } from 'vitest'
import { millrace } from '../support/command-line.ts'
import { setup } from '../support/mill.ts'

const SLOW = { tags: ['slow'] }
const input = typed<number>()
const undo = defineJob('undo', { input: typed<HookInput>(), queue: 'undo', timeout: '9s' })
const pay = defineJob('pay', {
  input,
  queue: 'pay',
  dedup: String,
  retry: { failures: 1, crashes: 1 },
  limits: { concurrency: 3 },
  whenDead: undo,
})
const mail = defineJob('mail', { input, queue: 'mail', retry: { failures: 10 } })
const sum = defineJob('sum', { input, group: String, dedup: String, merge: () => 'keep' })
const crm = defineOutbox('crm', { message: input, key: String, onDead: 'halt', queue: 'crm' })
const slowly = defineJob('slowly', { input, timeout: (n) => n, retry: () => undefined })
const noop = (): void => undefined

async function publish({ mill, url, schema }: Awaited<ReturnType<typeof setup>>) {
  const worker = mill
    .worker()
    .handle(pay, noop)
    .handle(mail, noop)
    .handle(sum, noop)
    .handle(slowly, noop)
    .deliver(crm, noop)
  await worker.start()
  await worker.stop()
  return (line: string) => millrace([...line.split(' '), '-d', url, '-s', schema])
}

test('--declared stores what the typed call stores', async () => {
  await using t = await setup()
  const run = await publish(t)
  await t.mill.enqueue(pay, 1)
  await t.mill.schedule('typed', { kind: pay, input: 1, every: '1h' })
  for (const line of ['enqueue pay 2', 'schedules set s pay 2 --every 1h'])
    expect(await run(`${line} --declared --dedup-key 2`)).toMatchObject({ code: 0, err: '' })
  for (const table of ['jobs', 'schedules']) {
    const { rows } = await t.sql.query(`select queue, priority, options from ${table}`)
    expect(rows).toEqual([rows[0], rows[0]])
  }
})

test.each([
  ['enqueue typo', 'no worker has published it'],
  ['enqueue sum 1', 'Pass --group and --dedup-key and --merge.'],
  ['enqueue crm 1', 'Pass --dedup-key.'],
  ['enqueue crm 1 --dedup-key 1 --at 2999-01-01', 'Use --delay.'],
  ['schedules set s crm 1 --every 1h --dedup-key 1', 'bypass the order'],
])('%s --declared is refused with the fix', SLOW, async (line, text) => {
  await using t = await setup()
  const run = await publish(t)
  expect(await run(`${line} --declared`)).toMatchObject({
    out: '',
    err: expect.stringContaining(text),
  })
  expect((await t.mill.jobs.count()).value).toBe(0)
})

test('without --declared, a job or schedule gets the retry and hooks of its kind, but not its queue or key', async () => {
  await using t = await setup()
  const run = await publish(t)
  await t.mill.enqueue(defineJob('pay', { retry: { failures: 1, crashes: 1 }, whenDead: undo }))
  await run('enqueue pay 2')
  await run('schedules set s pay 2 --every 1h')
  const { rows } = await t.sql.query(
    `select queue, options, dedup_key from jobs union all select queue, options, dedup_key from schedules`,
  )
  expect(rows).toEqual([rows[0], rows[0], rows[0]])
})

test(
  'without --declared, flags win over the kind, and replace what it computes',
  SLOW,
  async () => {
    await using t = await setup()
    const run = await publish(t)
    const limitsOf = async (line: string) =>
      t.mill.jobs.get((await run(line)).out.split(' ')[0] ?? '')
    expect(await limitsOf('enqueue pay 1 --failures 4')).toMatchObject({
      failureLimit: 4,
      crashLimit: 1,
    })
    expect(await run('enqueue slowly 1 --failures 2')).toMatchObject({
      out: '',
      err: expect.stringContaining('cannot call: timeout. Pass --timeout.'),
    })
    expect(await limitsOf('enqueue slowly 1 --failures 2 --timeout 1m')).toMatchObject({
      failureLimit: 2,
    })
  },
)

test('without --declared, a command warns only if the job would differ', SLOW, async () => {
  await using t = await setup()
  const run = await publish(t)
  expect(await run('enqueue mail 1 -q mail')).toMatchObject({ code: 0, err: '' })
  const { code, out, err } = await run('enqueue mail 1 --json')
  expect([code, JSON.parse(out).outcome]).toEqual([0, 'inserted'])
  expect(err).toMatch(/kind "mail" .*: queue \(mail\)\. Pass --declared\./)
  await t.mill.queues.set('mail', { retry: { failures: 2 } })
  expect((await run('schedules set s mail --every 1h -q mail')).err).toBe('')
})

test(
  'a replacement names the options that it drops, also of an unpublished kind',
  SLOW,
  async () => {
    await using t = await setup()
    const run = await publish(t)
    await t.mill.kinds.forget('pay')
    await t.mill.enqueue(pay, 1)
    await t.mill.schedule('s', { kind: pay, input: 1, every: '1h', overlap: 'skip' })
    const dropped = 'dropped these options: queue (pay), retry.crashes (1), whenDead (undo)'
    expect((await run('enqueue pay 2 --dedup-key 1 --merge keep')).err).toBe('')
    expect((await run('enqueue pay 2 --dedup-key 1 --failures 2')).err).toContain(`${dropped}.`)
    expect((await run('schedules set s pay --every 2h --failures 2')).err).toContain(
      `${dropped}, dedup.key (1), overlap (skip).`,
    )
  },
)

test(
  'a message keeps the order of its key with --declared, and causes a warning without',
  SLOW,
  async () => {
    await using t = await setup()
    const run = await publish(t)
    await t.mill.send(crm, 1)
    await run('enqueue crm 2 --declared --dedup-key 1')
    const { rows } = await t.sql.query('select key, halts from outbox_inbox')
    expect(rows).toEqual([1, 2].map(() => ({ key: '1', halts: true })))
    expect((await run('enqueue crm 3 -q crm')).err).toContain('bypasses the order of its keys')
  },
)

test('kinds are listed, shown and forgotten', SLOW, async () => {
  await using t = await setup()
  const run = await publish(t)
  expect((await run('kinds')).out).toMatch(/pay +job +pay +0 +concurrency 3 +dedup +undo/)
  expect((await run('kinds show pay')).out).toMatch(/retry.crashes +1/)
  expect(await run('kinds forget pay')).toMatchObject({ code: 0, out: 'pay forgotten\n' })
  expect(await run('kinds show pay --json')).toMatchObject({ code: 1, out: 'null\n' })
  const lines = (await run('kinds --json')).out.trim().split('\n')
  expect(lines.map((line) => JSON.parse(line).kind)).toEqual(['crm', 'mail', 'slowly', 'sum'])
})

test(
  'a copy with a new input takes a group, or warns that it keeps the old one',
  SLOW,
  async () => {
    await using t = await setup()
    const run = await publish(t)
    const { id } = await t.mill.enqueue(sum, 1)
    expect((await run(`jobs copy ${id} 2`)).err).toContain('of the original: group')
    const { out } = await run(`jobs copy ${id} 2 --group 2`)
    expect(await t.mill.jobs.get(out.trim())).toMatchObject({ group: '2' })
  },
)

test('an unpublished outbox is recognized by its waiting messages', SLOW, async () => {
  await using t = await setup()
  const run = await publish(t)
  await t.mill.send(crm, 1, { delay: '1h' })
  await t.mill.kinds.forget('crm')
  expect((await run('enqueue crm 2')).err).toContain('bypasses the order of its keys')
})

test('without --declared, an at-most-once queue stays so for a kind with more attempts', async () => {
  await using t = await setup()
  const run = await publish(t)
  await t.mill.queues.set('once', { retry: { failures: 1, crashes: 1 } })
  const [id = ''] = (await run('enqueue mail 1 --queue once')).out.split(' ')
  expect(await t.mill.jobs.get(id)).toMatchObject({ failureLimit: 1, crashLimit: 1 })
})

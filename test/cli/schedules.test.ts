import { expect, test } from 'vitest'
import { defineJob, open } from 'millrace'
import { millrace } from '../support/command-line.ts'
import { boardOf } from '../dashboard/board.ts'
import { freshNamespace } from './namespace.ts'

const visit = defineJob('visit')

async function setup() {
  const { url, schema, args: namespaceArgs } = await freshNamespace()
  const run = (args: readonly string[]) => millrace(['schedules', ...args, ...namespaceArgs])
  return { run, namespaceArgs, mill: await open(url, { schema }) }
}

test(
  'schedules list and next print schedules and their next fires, as text and as JSON',
  { tags: ['slow'] },
  async () => {
    const { run, mill } = await setup()
    await using _mill = mill
    expect(await run(['list'])).toEqual({ code: 0, out: 'no schedules\n', err: '' })
    await mill.schedule('yearly', { cron: '0 0 1 1 *', timezone: 'Asia/Kathmandu', kind: visit })
    await mill.schedule('daily', { every: '1d', kind: visit })
    const { out } = await run(['list'])
    expect(out).toMatch(/^schedule +kind +when +next +last +last job\ndaily +visit +every 1d /)
    expect(out).toMatch(/yearly +visit +0 0 1 1 \* Asia\/Kathmandu +\d{4}-12-31/)
    const [, line = ''] = (await run(['list', '--json'])).out.split('\n')
    expect(JSON.parse(line)).toMatchObject({ name: 'yearly', cron: '0 0 1 1 *', paused: false })
    expect((await run(['next', 'yearly', '--count', '2'])).out).toMatch(
      /^\d{4}-12-31T18:15:00.000Z\n\d{4}-12-31T18:15:00.000Z\n$/,
    )
    const json = JSON.parse((await run(['next', 'yearly', '--json'])).out)
    expect(json).toMatchObject({ name: 'yearly', next: { length: 5 } })
  },
)

test(
  'schedules pause, resume, run and remove report what they did',
  { tags: ['slow'] },
  async () => {
    const { run, mill, namespaceArgs } = await setup()
    await using _mill = mill
    await mill.enqueue(visit)
    await mill.schedule('daily', { every: '1d', kind: visit })
    expect((await run(['pause', 'daily'])).out).toBe('daily is paused\n')
    expect((await run(['list'])).out).toMatch(/daily +visit +every 1d +paused/)
    expect((await run(['resume', 'daily'])).out).toMatch(/^daily fires next at \d{4}-/)
    const ran = JSON.parse((await run(['run', 'daily', '--json'])).out)
    expect(await mill.jobs.get(ran.id)).toMatchObject({ schedule: { name: 'daily' } })
    const args = ['jobs', 'list', '--schedule', 'daily', '--json', ...namespaceArgs]
    expect(JSON.parse((await millrace(args)).out)).toMatchObject({ id: ran.id })
    expect(await run(['remove', 'daily'])).toEqual({ code: 0, out: 'daily removed\n', err: '' })
    expect(await run(['remove', 'daily'])).toMatchObject({ code: 1, out: 'daily does not exist\n' })
    expect(JSON.parse((await run(['remove', 'daily', '--json'])).out)).toEqual({
      name: 'daily',
      removed: false,
    })
  },
)

test(
  'schedules set registers a schedule by the name of its kind, and repeating it changes nothing',
  { tags: ['slow'] },
  async () => {
    const { run, mill } = await setup()
    await using _mill = mill
    const args = ['set', 'yearly', 'visit', '{"of":7}', '--cron', '0 0 1 1 *']
    const more = ['--timezone', 'Asia/Kathmandu', '--catch-up', '0', '--skip-overlap', '-q', 'slow']
    const first = await run([...args, ...more])
    expect(first.out).toMatch(/^yearly fires next at \d{4}-12-31T18:15:00.000Z\n$/)
    const [record] = await mill.schedules.list()
    expect(record).toMatchObject({ timezone: 'Asia/Kathmandu', catchUp: 'skip', overlap: 'skip' })
    const { id } = await mill.schedules.runNow('yearly')
    expect(await mill.jobs.get(id)).toMatchObject({
      kind: 'visit',
      queue: 'slow',
      input: { of: 7 },
    })
    await run([...args, ...more])
    expect(await mill.schedules.list()).toMatchObject([{ lastJobId: id }])
    const keyed = ['set', 'yearly', 'visit', '--every', '1d', '--dedup-key', 'k', '--json']
    expect(JSON.parse((await run(keyed)).out)).toMatchObject({ overlap: 'skip' })
    expect(JSON.parse((await run([...keyed, '--no-skip-overlap'])).out)).toMatchObject({
      overlap: 'allow',
    })
    const often = ['set', 'often', 'visit', '--every', '10m', '--catch-up', '3', '--failures', '2']
    expect(JSON.parse((await run([...often, '--json'])).out)).toMatchObject({
      everyMs: 600_000,
      catchUp: { all: 3 },
    })
    const weeks = ['set', 'weeks', 'visit', '--every', '14d']
    await run([...weeks, '--timezone', 'Europe/Berlin'])
    expect((await run(['list'])).out).toContain('@every 2w Europe/Berlin')
    expect((await run(weeks)).err).toContain('dropped these options: timezone')
    await mill.schedule('odd', { every: 90_500, kind: visit, overlap: 'allow' })
    expect((await run(['list'])).out).toMatch(/every 90500ms .*\noften +visit +every 10m /)
    for (const wrong of [
      [],
      ['--cron', '0 0 31 2 *'],
      ['--every', '10m', '--cron', '0 0 * * *'],
      ['--every', '10m', '--catch-up', 'x'],
      ['--every', '48h', '--timezone', 'UTC'],
    ]) {
      expect(await run(['set', 'wrong', 'visit', ...wrong])).toMatchObject({ code: 2, out: '' })
    }
    expect((await run(['set', 'wrong', 'visit'])).err).toContain('pass --cron, like')
  },
)

test(
  'a missing schedule exits with code 1, an invalid value with code 2',
  { tags: ['slow'] },
  async () => {
    const { run, mill } = await setup()
    await mill.close()
    for (const verb of ['next', 'pause', 'resume', 'run']) {
      expect(await run([verb, 'nobody'])).toMatchObject({
        code: 1,
        err: expect.stringContaining('UNKNOWN_SCHEDULE'),
      })
    }
    expect((await run(['next', 'nobody', '--count', 'x'])).code).toBe(2)
    expect((await run(['pause', ' '])).code).toBe(2)
  },
)

test('lists, commands and the dashboard show the start as the next time', async () => {
  const { run, mill } = await setup()
  await using _mill = mill
  const startAt = new Date('2100-01-01T08:00Z')
  await mill.schedule('daily', { every: '1d', startAt, kind: visit })
  expect(await mill.schedules.list()).toMatchObject([{ nextFireAt: startAt }])
  expect(await mill.schedules.stats()).toMatchObject([{ nextFireAt: startAt }])
  expect((await run(['list'])).out).toMatch(/every 1d +2100-01-01/)
  await mill.schedules.pause('daily')
  expect((await run(['resume', 'daily'])).out).toBe(
    `daily fires next at ${startAt.toISOString()}\n`,
  )
  const next = [1, 2, 3, 4, 5].map((day) => `2100-01-0${day}T08:00:00.000Z`)
  expect((await boardOf(mill).get('api/schedules')).json).toMatchObject({ schedules: [{ next }] })
})

test('schedules set asks a frequent schedule for one of its two flags', async () => {
  const { run, mill } = await setup()
  await using _mill = mill
  const often = ['set', 'often', 'visit', '--every', '10m']
  const { code, err } = await run([...often, '--catch-up', '1'])
  expect(code).toBe(2)
  expect(err).toMatch(/\nFor a sweep, .* --skip-overlap\.\nFor a handler .* --no-skip-overlap\.\n/)
  await run([...often, '--no-skip-overlap'])
  expect(await mill.schedules.list()).toMatchObject([{ overlap: 'allow', catchUp: 'last' }])
})

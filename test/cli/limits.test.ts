import { defineHandlers, defineJob, open, RateLimited, typed } from 'millrace'
import { expect, onTestFinished, test } from 'vitest'
import { millrace } from '../support/command-line.ts'
import { until } from '../support/until.ts'
import { freshNamespace } from './namespace.ts'

const sync = defineJob('sync', {
  input: typed<string>(),
  queue: 'sync',
  group: (tenant) => tenant,
  limits: {
    concurrency: 50,
    rate: { limit: 600, per: '1m', burst: 10 },
    perGroup: { concurrency: 2 },
  },
})

/** The limits are declared. One job of acme runs, and one is due. */
async function setup() {
  const { url, schema, args } = await freshNamespace()
  const mill = await open(url, { schema, logger: false })
  onTestFinished(() => mill.close())
  await mill.enqueueMany(sync, ['acme', 'acme'])
  const [handle] = await mill.claim({ kinds: [sync], limit: 1 })
  const run = (line: string) => millrace([...line.split(' '), ...args])
  const json = async (line: string) => JSON.parse((await run(`${line} --json`)).out)
  return { mill, handle, run, json }
}

test('queues limit keeps the limits that it does not get, and prints all', async () => {
  const { run, json } = await setup()
  expect((await run('queues limit sync --rate 100/1m')).err).toContain('had a burst of 10')
  await run('queues limit sync --group-rate 5/s --group-burst 2')
  expect(await run('queues limit sync --concurrency 5 --group-concurrency none')).toEqual({
    code: 0,
    err: '',
    out: `limit              effective     declared         override
concurrency        5             50               5
rate               100/1m        600/1m burst 10  100/1m
group concurrency  none          2                none
group rate         5/1s burst 2  -                5/1s burst 2
`,
  })
  expect(await json('queues limit sync --rate default --group-rate default')).toEqual({
    queue: 'sync',
    effective: { concurrency: 5, rate: { limit: 600, per: 60_000, burst: 10 } },
    declared: expect.objectContaining({ concurrency: 50 }),
    override: { concurrency: 5, perGroup: { concurrency: null } },
  })
  expect((await json('queues limit sync --reset --rate none')).override).toEqual({ rate: null })
  expect((await json('queues limit sync --reset')).override).toEqual({})
})

test('queues limit without a limit changes nothing', { tags: ['slow'] }, async () => {
  const { mill, json } = await setup()
  await mill.queues.limit('sync', { concurrency: 5 }, { by: 'ada' })
  expect((await json('queues limit sync')).override).toEqual({ concurrency: 5 })
  expect((await json('queues limit sync --group acme')).effective).toEqual({ concurrency: 2 })
  // The declared limits and the override.
  expect((await mill.decisions.list().page()).items).toHaveLength(2)
})

test(
  'queues limit --group changes the override of that group only',
  { tags: ['slow'] },
  async () => {
    const { mill, run, json } = await setup()
    await run('queues limit sync --group acme --rate 30/10s --burst 3')
    expect(await run('queues limit sync --group acme --concurrency 10 --by ada')).toEqual({
      code: 0,
      err: 'The limits of the whole queue apply too: concurrency 50, rate 600/1m burst 10.\n',
      out: `limit        effective       per group  override
concurrency  10              2          10
rate         30/10s burst 3  -          30/10s burst 3
`,
    })
    expect((await run('queues groups sync')).out).toMatch(
      /\nacme +open +1 of 10 +1 .* 30\/10s burst 3 +concurrency 10, rate 30\/10s burst 3\n/,
    )
    expect((await run('decisions sync')).out).toMatch(/set-queue +sync +acme +ada/)
    expect(await json('queues limit sync --group acme --concurrency none --rate default')).toEqual({
      queue: 'sync',
      group: 'acme',
      effective: {},
      perGroup: { concurrency: 2 },
      override: { concurrency: null },
    })
    await run('queues limit sync --group acme --reset')
    expect((await mill.queues.groups('sync').page()).items).toMatchObject([{ override: null }])
    expect((await mill.queues.list())[0]?.limits?.override).toEqual({})
  },
)

test(
  'an override for an unknown queue or group is stored, with a warning',
  { tags: ['slow'] },
  async () => {
    const { mill, run } = await setup()
    expect(await run('queues limit snyc --concurrency 5')).toMatchObject({
      code: 0,
      err: expect.stringContaining('no waiting job or worker has the queue "snyc"'),
    })
    expect((await run('queues limit sync --group acne --concurrency 5')).err).toContain(
      'has the group "acne"',
    )
    expect((await mill.queues.list())[0]?.limits?.effective).toEqual({ concurrency: 5 })
    expect((await mill.queues.groups('sync').page()).items).toHaveLength(2)
  },
)

test(
  'queues list shows limits and a hold, and queues resume ends the hold',
  { tags: ['slow'] },
  async () => {
    const { handle, run } = await setup()
    await run('queues limit sync --concurrency 12 --by ada --why slow')
    expect((await run('queues list')).out).toMatch(
      /defaults +running +rate +per group +override\nsync .* 1 of 12 +600\/1m burst 10 +concurrency 2 +concurrency 12 \(ada: slow\)\n/,
    )
    await handle?.retry({ error: new RateLimited('1h', { scope: 'queue' }) })
    expect((await run('queues list')).out).toMatch(/held until.*\nsync .* 0 of 12 .*\d{4}-.*Z\n/)
    await run('queues resume sync')
    expect((await run('queues list')).out).not.toContain('held until')
  },
)

test('a worker uses a limit that the command raises', { tags: ['slow'] }, async () => {
  const { mill, run } = await setup()
  await run('queues limit sync --concurrency 1')
  const started: string[] = []
  await using worker = mill
    .worker()
    .use(defineHandlers().handle(sync, (tenant) => void started.push(tenant)))
  await worker.start()
  const [waiting] = await mill.queues.next('sync')
  expect((await run(`jobs explain ${waiting?.id}`)).out).toMatch(
    /1 of 1 are running\n.*group: acme/,
  )
  await run('queues limit sync --concurrency 2')
  await until(() => started.length === 1)
})

test.each<readonly [args: string, error: string]>([
  ['--concurrency 0', 'queues pause'],
  ['--concurrency 10001', '"--concurrency" got "10001": expected an integer from 1 to 10000'],
  ['--group-concurrency 1.5', '"--group-concurrency" got "1.5"'],
  ['--concurrency=', 'none for no limit'],
  ['--rate 100', 'like 100/1m'],
  ['--rate 100/60', 'like 100/1m'],
  ['--rate 0/1m', 'like 100/1m'],
  ['--rate 1/50ms', 'from 100ms to 1d'],
  ['--group-rate 1/2d', '"--group-rate" got "1/2d"'],
  ['--burst 5', 'like --rate 100/1m'],
  ['--rate none --burst 5', 'like --rate 100/1m'],
  ['--group-rate 9/s --burst 5', '--group-burst'],
  ['--rate 4/s --burst 5', 'from 1 to 4'],
  ['--group a --group-concurrency 1', "cannot be used with option '--group"],
  ['--group --reset', 'its value is missing'],
])(
  'queues limit %s is rejected before it needs a database',
  { tags: ['slow'] },
  async (args, error) => {
    expect(await millrace(['queues', 'limit', 'sync', ...args.split(' ')])).toMatchObject({
      code: 2,
      err: expect.stringContaining(error),
    })
  },
)

test('queues limit sets several rates, and what the limits count', { tags: ['slow'] }, async () => {
  const { run } = await setup()
  const { out } = await run('queues limit sync --rates 500runs/1m,9000cost/1d --group-counts jobs')
  expect(out).toMatch(/^rates +500 runs\/1m, 9000 cost\/1d +- +500 runs/m)
  expect(out).toMatch(/^group counts +jobs +- +jobs$/m)
  expect((await run('queues limit sync --rates 90,000/1m')).err).toContain('separated by commas')
  expect((await run('queues limit sync --rates 90000/1m')).err).toContain('runs or cost')
})

test('queues limit changes each option of turns separately', { tags: ['slow'] }, async () => {
  const { run } = await setup()
  const turnsAfter = async (flags: string): Promise<unknown> =>
    JSON.parse((await run(`queues limit sync --json ${flags}`)).out).override.turns
  expect(await turnsAfter('--priority-first true')).toEqual({ priorityFirst: true })
  expect(await turnsAfter('--turns-by cost')).toEqual({ priorityFirst: true, by: 'cost' })
  expect(await turnsAfter('--turns-by default --priority-first false')).toEqual({
    priorityFirst: false,
  })
  expect((await run('queues limit sync --turns-by jobs')).err).toContain('expected runs or cost')
})

import { defineJob, typed } from 'millrace'
import { describe, expect, test } from 'vitest'
import { until } from '../../support/until.ts'
import { variants } from '../../support/short-run.ts'
import { reasons } from '../fixture.ts'
import { installPeers } from '../peers.ts'
import { createRedisFixture, hasRedis } from './setup.ts'

const peers = installPeers('test/importer/redis/releases')

const NEW_YEAR = { pattern: '0 6 1 1 *', tz: 'Europe/Berlin' }
const HOUR_MS = 3_600_000

describe.runIf(hasRedis).each(variants('5.1', '5', '6'))('jobs of BullMQ %s', (release) => {
  test('a job keeps its text, due time, priority and remaining attempts, and its jobId as the key', async () => {
    await using fixture = await createRedisFixture(peers, release)
    const { queue, redis, create, mill, sql } = fixture
    const options = { attempts: 4, priority: 2, backoff: 600_000, jobId: 'order-7' }
    const job = await queue.add('mail', {}, options)
    const worker = create('Worker', ['post', () => Promise.reject(new Error('busy'))])
    await until(() => job.isDelayed())
    await worker.close()
    const payload = String.raw`{"n": 1, "id": 9007199254740993, "s": "é/😀\u0000\""}`
    await redis.hset('bull:post:order-7', 'data', payload)
    const score = await redis.zscore('bull:post:delayed', 'order-7')

    expect(await fixture.run()).toMatchObject({ code: 0, moved: 1, fromSchema: 'bull' })
    const [row] = await sql('select id, payload::text from millrace.jobs')
    expect(row?.['payload']).toBe(payload)
    expect(await mill.jobs.get(String(row?.['id']))).toMatchObject({
      priority: 7,
      failureLimit: 3,
      dedupKey: 'order-7',
      dueAt: new Date(Math.floor(score / 4_096)),
    })
    const dedup = { key: () => 'order-7', scope: 'record' } as const
    const again = await mill.enqueue(
      defineJob('mail', { input: typed(), dedup, keep: { completed: '7d' } }),
      {},
    )
    expect(again.id).toBe(row?.['id'])
    expect(await redis.keys('*order-7*')).toEqual([])
    expect(await sql(`select from millrace.throttles where kind = 'millrace.import'`)).toEqual([])
  })

  test('flows, running jobs and bad inputs stay in their order, and a dry run writes nothing', async () => {
    await using fixture = await createRedisFixture(peers, release)
    const { queue, redis, create } = fixture
    await queue.add('mail', { n: 0 })
    await create('Worker', ['post', null]).getNextJob('token')
    for (const n of [1, 'a', 2, 'b'.repeat(99), 3]) await queue.add('mail', { n })
    const flowJob = { name: 'mail', data: { n: 9 }, queueName: 'post' }
    const flow = await create('FlowProducer', []).add({ ...flowJob, children: [flowJob] })
    const writes = async () => /changes_since_last_save:\d+/.exec(await redis.info())?.[0]
    const before = await writes()
    const dry = await fixture.run('--max-payload', '50', '--dry-run')
    expect([await writes(), await fixture.inputs()]).toEqual([before, []])

    const report = await fixture.run('--max-payload', '50')
    expect(report).toMatchObject({ code: 1, moved: 3, left: 5, jobs: dry.jobs })
    expect(reasons(report)).toMatch(
      /1 running now\n.*invalid input.*\n.*max-payload\n.*2 part of a flow/,
    )
    expect(await fixture.inputs()).toEqual([{ n: 1 }, { n: 2 }, { n: 3 }])
    expect(await redis.lrange('bull:post:wait', 0, -1)).toEqual([flow.children[0].job.id, '5', '3'])
  })

  test('a paused queue stays paused, and resumes with the jobs that were put back', async () => {
    await using fixture = await createRedisFixture(peers, release)
    const { queue } = fixture
    await queue.add('mail', { n: 1 })
    await queue.pause()
    await queue.add('mail', { n: 2 })
    await fixture.killAt('after hold', '--ignore', 'pause')
    expect(reasons(await fixture.run())).toContain('post 2 the queue is paused')
    await queue.add('other', {})
    await queue.resume()
    expect(await fixture.redis.lrange('bull:post:wait', 0, -1)).toEqual(['3', '2', '1'])
    await queue.pause()
    expect(await fixture.run('--ignore', 'pause')).toMatchObject({ moved: 2, left: 1 })
    expect(await queue.isPaused()).toBe(true)
  })
})

describe.runIf(hasRedis).each(variants('5.1', '5'))('repeat in BullMQ %s', (release) => {
  test('a schedule is named after its job, with the timing if that is not enough', async () => {
    await using fixture = await createRedisFixture(peers, release)
    const { queue, mill } = fixture
    await queue.add('mail', { n: 1 }, { repeat: { ...NEW_YEAR, pattern: '0/30 6 1 1 *' } })
    await queue.add('mail', { n: 2 }, { repeat: NEW_YEAR, jobId: 'ada' })
    await queue.add('sweep', {}, { repeat: NEW_YEAR })
    await queue.add('sweep', {}, { repeat: { every: 1_000 * HOUR_MS } })
    await queue.add('brief', {}, { repeat: { ...NEW_YEAR, endDate: new Date('2100-01-01') } })
    const times = (await queue.getRepeatableJobs()).map(({ next }: { next: number }) => next)

    expect(await fixture.run()).toMatchObject({ code: 0, moved: 0 })
    const schedules = await mill.schedules.list()
    expect(schedules[0]).toMatchObject({ endAt: new Date('2100-01-01') })
    expect(schedules.map(({ name }) => name)).toEqual([
      'post/brief',
      'post/mail',
      'post/mail/ada',
      'post/sweep/0 6 1 1 */Europe/Berlin',
      'post/sweep/3600000000',
    ])
    expect(new Set(schedules.map(({ nextFireAt }) => Number(nextFireAt)))).toEqual(new Set(times))
    expect(await fixture.redis.keys('*repeat*')).toEqual([])
  })

  test('a repeat that returns is only stopped, but not one with another timing', async () => {
    await using fixture = await createRedisFixture(peers, release)
    const outcomes = []
    for (const repeat of [NEW_YEAR, NEW_YEAR, { ...NEW_YEAR, tz: 'UTC' }]) {
      await fixture.queue.add('sweep', {}, { repeat })
      outcomes.push((await fixture.run()).schedules.map(({ outcome }) => outcome))
    }
    expect(outcomes).toEqual([['moves'], ['moves'], ['stays']])
    expect(await fixture.mill.schedules.list()).toHaveLength(1)
  })
})

describe.runIf(hasRedis).each(variants('5', '6'))(
  'schedulers and limits of BullMQ %s',
  (release) => {
    test('a scheduler continues at its next time, and its next job does not move as well', async () => {
      await using fixture = await createRedisFixture(peers, release)
      const { queue, mill } = fixture
      const template = { name: 'mail', data: { n: 1 } }
      const timings = {
        a: { every: HOUR_MS },
        'b:1:2:3:4': NEW_YEAR,
        c: { pattern: NEW_YEAR.pattern },
        d: { every: HOUR_MS, limit: 3 },
        ['e'.repeat(32)]: { every: HOUR_MS, startDate: new Date('2100-01-01') },
      }
      for (const each of Object.entries(timings)) await queue.upsertJobScheduler(...each, template)
      const old: { key: string; next: number }[] = await queue.getJobSchedulers()
      expect(await fixture.run('--no-schedules')).toMatchObject({ code: 0, moved: 0 })
      const outcomes = (await fixture.run()).schedules.map(({ outcome }) => outcome)
      expect(outcomes).toEqual(['moves', 'moves', 'stays', 'moves', 'moves'])
      expect(await fixture.run('--timezone', 'UTC')).toMatchObject({ code: 0 })
      const moved = await mill.schedules.list()
      expect(moved[3]).toMatchObject({ name: 'post/d', maxJobs: 3, overlap: 'skip' })
      expect(new Map(moved.map(({ name, nextFireAt }) => [name, Number(nextFireAt)]))).toEqual(
        new Map(old.map(({ key, next }) => [`post/${key}`, next])),
      )
      expect([await fixture.redis.keys('*repeat*'), await fixture.inputs()]).toEqual([[], []])
    })

    test.each(['after hold', 'before release'] as const)(
      'a scheduler that is due fires once if the importer is killed %s',
      async (point) => {
        await using fixture = await createRedisFixture(peers, release)
        const { queue, mill, create } = fixture
        await queue.upsertJobScheduler('a', { every: HOUR_MS }, { name: 'brief' })
        await fixture.killAt(point)
        const old = create('Worker', ['post', null])
        expect(await old.getNextJob('token', { block: false })).toBeUndefined()
        expect(await fixture.run()).toMatchObject({ code: 0, moved: 0 })
        let runs = 0
        const brief = defineJob('brief', { input: typed() })
        await mill
          .worker()
          .handle(brief, () => void (runs += 1))
          .start()
        await until(() => runs === 1)
        expect(Number((await mill.schedules.list())[0]?.nextFireAt)).toBeGreaterThan(Date.now())
        expect(await fixture.redis.keys('*repeat*')).toEqual([])
      },
    )

    test('a scheduler with utc keeps the zone in which it has fired', async () => {
      await using fixture = await createRedisFixture(peers, release)
      const { queue, mill } = fixture
      await queue.upsertJobScheduler('brief', { pattern: NEW_YEAR.pattern, utc: true })
      await queue.upsertJobScheduler('sweep', { ...NEW_YEAR, utc: true })
      await fixture.run('--timezone', 'Asia/Tokyo')
      const hours = async (name: string) =>
        (await mill.schedules.next(name, 2)).map((at) => at.getUTCHours())
      expect((await hours('post/brief'))[1]).toBe(6)
      expect(await hours('post/sweep')).toEqual(release === '5' ? [6, 6] : [5, 5])
    })

    test('a scheduler that fires while it moves stays for the next import', async () => {
      await using fixture = await createRedisFixture(peers, release)
      await fixture.queue.upsertJobScheduler('a', { every: HOUR_MS }, { name: 'brief' })
      const importer = await fixture.stopAt('before hold')
      await fixture.create('Worker', ['post', null]).getNextJob('token')
      importer.resume()
      expect((await importer.result).out).toContain('schedule post/a: left')
      const [{ next }] = await fixture.queue.getJobSchedulers()
      expect((await fixture.run()).schedules).toMatchObject([
        { nextFireAt: new Date(next).toISOString() },
      ])
    })

    test('the jobs of a limited queue move to a kind that declares such a limit', async () => {
      await using fixture = await createRedisFixture(peers, release)
      const { create, queue } = fixture
      const [rated, limited] = [create('Queue', ['rated']), create('Queue', ['limited'])]
      await queue.setGlobalConcurrency(3)
      await rated.setGlobalRateLimit(100, 60_000)
      await limited.add('call', {})
      const limiter = { max: 1, duration: HOUR_MS }
      const worker = create('Worker', ['limited', null], { limiter })
      await (await worker.getNextJob('token')).moveToCompleted(null, 'token', false)
      for (const each of [queue, rated, limited])
        for (const name of ['call', 'sync']) await each.add(name, {})
      const report = await fixture.run()
      expect(report).toMatchObject({ moved: 3, left: 3 })
      expect(reasons(report)).toMatch(
        /^limited 1 .*a rate limit.*\npost 1 .*concurrency: 3 .*\nrated 1 .*limit: 100, per: 60000/,
      )
    })
  },
)

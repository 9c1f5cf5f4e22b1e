import { setTimeout as pause } from 'node:timers/promises'
import { defineJob, typed } from 'millrace'
import { Client } from 'pg'
import { describe, expect, test } from 'vitest'
import { until } from '../../support/until.ts'
import type { Input } from '../cutover.ts'
import { installPeers } from '../peers.ts'
import { createRedisFixture, hasRedis } from './setup.ts'
import type { RedisFixture } from './setup.ts'

const peers = installPeers('test/importer/redis/releases')

const BACKLOG = 6_000

describe.runIf(hasRedis).each([
  ['Bull', '4'],
  ['BullMQ', '5'],
  ['BullMQ', '6'],
] as const)('%s %s', (library, release) => {
  test('each job runs once while old workers and producers run and the importer is killed five times', async () => {
    await using fixture = await createRedisFixture(peers, release)
    const { mill, queue, create, sql, killAt, start } = fixture
    const [ranThere, ranHere]: [number[], number[]] = [[], []]
    let added = 0
    const add = (length: number) => queue.addBulk(Array.from({ length }, () => jobOf((added += 1))))
    await add(BACKLOG)
    await mill
      .worker({ concurrency: 50 })
      .handle(defineJob('brief', { input: typed<Input>() }), ({ n }) => void ranHere.push(n))
      .start()
    const handle = async ({ data }: { data: Input }) => {
      ranThere.push(data.n)
      await pause(100)
    }
    for (const concurrency of [1, 3]) create('Worker', ['post', handle], { concurrency })
    let isProducing = true
    fixture.defer(() => (isProducing = false))
    const producer = (async () => {
      for (; isProducing; await pause(100)) await add(5)
    })()
    const withoutRecords = async () => {
      await mill.jobs.cleanup({ finishedBefore: 0 })
      return (await sql('select from millrace.jobs')).length === 0
    }

    const kills = [
      () => killAt('before hold'),
      () => killAt('after hold'),
      () => killWhileWriting(fixture),
      () => killAfterCommit(fixture, 'before release'),
      () => killAfterCommit(fixture, 'after release'),
    ]
    for (const kill of kills) {
      await kill()
      const before = ranThere.length
      await until(() => ranThere.length > before)
      await until(withoutRecords)
    }
    await Promise.all([start().result, start().result])
    isProducing = false
    await producer
    await until(async () => (await start().result).code === 0)
    await until(withoutRecords)

    const runs = [...ranThere, ...ranHere]
    const { size } = new Set(runs)
    process.stdout.write(
      `${library} ${release} on Redis, importer killed ${kills.length} times: ${added} jobs, ${ranThere.length} ran in ${library}, ${ranHere.length} in Millrace, ${added - size} lost, ${runs.length - size} ran twice\n`,
    )
    expect([size, runs.length]).toEqual([added, added])
    expect(ranHere.length).toBeGreaterThan(0)
    expect(await queue.count()).toBe(0)
    expect(await queue.isPaused()).toBe(false)
  })
})

function jobOf(n: number): object {
  const variants = [{}, { delay: n }, { priority: 2 }, { jobId: `job-${n}` }]
  return { name: 'brief', data: { n }, opts: { ...variants[n % 4], removeOnComplete: true } }
}

/** Passes a hold first, because an importer begins by releasing the jobs that the last one has left. */
async function killAfterCommit(
  { stopAt, stopAgainAt }: RedisFixture,
  point: 'before release' | 'after release',
): Promise<void> {
  const importer = await stopAt('after hold')
  const next = stopAgainAt(point)
  importer.resume()
  const { cut } = await next
  importer.child.kill('SIGKILL')
  await importer.result
  cut()
}

async function killWhileWriting({ url, sql, start }: RedisFixture): Promise<void> {
  const session = new Client(url)
  await session.connect()
  await session.query('begin; lock table millrace.jobs in share mode')
  const { child, result } = start()
  const waiting = `select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock' and query like '%insert into %jobs%'`
  await until(async () => (await sql(waiting)).length > 0)
  child.kill('SIGKILL')
  await result
  await session.end()
}

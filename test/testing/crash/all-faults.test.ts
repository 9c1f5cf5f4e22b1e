import { describe, expect, test } from 'vitest'
import {
  DatabaseError,
  defineHandlers,
  defineJob,
  defineOutbox,
  typed,
} from '../../../src/index.ts'
import type { Run } from '../../../src/index.ts'
import { crashTest, fakeEffect } from '../../../src/testing/index.ts'
import type { CrashMill, CrashScenario, FakeEffect } from '../../../src/testing/index.ts'
import { useCrashServer } from './server.ts'

const SLOW = { tags: ['slow'] }
const server = useCrashServer()
const job = defineJob('job', { input: typed<string>() })

function options() {
  const { database } = server
  return { database, timeout: '1m' } as const
}

test.each([{}, { only: 'crash:job/start/1' }])(
  "'all' is refused without a database, before the scenario runs: %o",
  async (others) => {
    const result = crashTest(async () => expect.unreachable(), { faults: 'all', ...others })
    await expect(result).rejects.toMatchObject({
      code: 'INVALID_OPTION',
      message: expect.stringMatching(/faults.*all.*crashDatabase\(url\)/),
    })
  },
)

const RESET_VOTES = `
drop table if exists monitor, votes, alerts;
create table monitor as select 'up' as state;
create table votes (region text primary key);
create table alerts (region text)`

/** Two regions report an outage, and the second vote causes one alert. */
function outage(condition: string): CrashScenario {
  const { pool } = server
  const alert = `with changed as (update monitor set state = 'down' ${condition} returning 1)
    insert into alerts select $1 from changed`
  const handlers = defineHandlers().handle(job, async (region) => {
    await pool.query('insert into votes values ($1) on conflict do nothing', [region])
    const isUp = (await pool.query(`select from monitor where state = 'up'`)).rowCount === 1
    const votes = await pool.query('select region from votes')
    if (isUp && votes.rowCount === 2) await pool.query(alert, [region])
  })
  return async (mill) => {
    await mill.query(RESET_VOTES)
    await mill.enqueueMany(job, ['ams', 'iad'])
    await mill.drain(handlers)
    expect((await mill.query('table alerts')).rows).toHaveLength(1)
  }
}

/** Its handler makes the reads, and always succeeds. */
function reading(read: (run: Run) => Promise<unknown>): CrashScenario {
  return async (mill) => {
    await mill.query(RESET_VOTES)
    await mill.enqueue(job, 'ams')
    await mill.drain(defineHandlers().handle(job, async (_, run) => void (await read(run))))
  }
}

describe('a race between two reads', () => {
  const only = 'race:job/votes/read/1'

  test('fails a check in memory, and `only` repeats the case', async () => {
    const failure = await crashTest(outage(''), options()).catch((error) => error)
    expect(failure).toMatchObject({ reason: 'assertion', caseId: only })
    expect(failure.message).toContain('  -- race before "select region from votes"\nJob 2')
    const repeated = crashTest(outage(''), { ...options(), faults: ['crash'], only })
    await expect(repeated).rejects.toThrow(failure.message)
  })

  test('passes a conditional update', async () => {
    const report = await crashTest(outage(`where state = 'up'`), { ...options(), only })
    expect(report).toMatchObject({ cases: 1, races: 1 })
  })

  test(
    'a read that is cached, or sent only now and then, is not nondeterministic',
    SLOW,
    async () => {
      const { pool } = server
      let calls = 0
      const scenario = reading(async (run) => {
        const call = (calls += 1)
        await pool.query('select 1; select from pg_catalog.pg_type limit 1')
        if (call === 1) await pool.query('select from monitor')
        if (call <= 2) await pool.query('select from alerts')
        if (call % 2 === 0) await pool.query('select from generate_series(1, 1)')
        await pool.query('select from votes')
        await run.transaction(async (tx) => void (call === 1 && (await tx.query('table monitor'))))
      })
      const { points } = await crashTest(scenario, options())
      expect(points.filter((text) => text.startsWith('before "'))).toEqual([
        `before "select from alerts" (job 'job', run 1)`,
        `before "select from votes" (job 'job', run 1)`,
      ])
    },
  )

  test('a write that differs between repetitions is still nondeterministic', SLOW, async () => {
    let calls = 0
    const scenario = reading(async () => (calls += 1) > 1 || server.pool.query('delete from votes'))
    await expect(crashTest(scenario, options())).rejects.toMatchObject({
      reason: 'nondeterministic',
    })
  })
})

const mail = defineJob('mail', { input: typed<{ to: string }>(), dedup: ({ to }) => to })
const approval = defineJob('approval', { signals: { approved: typed<undefined>() } })
const hooks = defineOutbox('hooks', { message: typed<string>() })

/** Its handler must leave exactly one mail. */
function mailing(handler: (mill: CrashMill, run: Run) => Promise<unknown>): CrashScenario {
  return async (mill) => {
    await mill.enqueue(job, 'ams')
    await mill.drain(
      defineHandlers().handle(job, async (_, run) => void (await handler(mill, run))),
    )
    expect(await mill.enqueued(mail)).toEqual([{ to: 'ada' }])
  }
}

const enqueueMail = (mill: CrashMill) => mill.enqueue(mail, { to: 'ada' })

describe('a failed call of the client', () => {
  const only = 'sql-error:job/call/1'

  test('fails a handler that only logs the error', async () => {
    const errors: unknown[] = []
    const scenario = mailing((mill) => enqueueMail(mill).catch((error) => errors.push(error)))
    await expect(crashTest(scenario, options())).rejects.toMatchObject({
      caseId: only,
      message: expect.stringContaining("Job 1 'job', run 1:\n  -- sql-error at mill.enqueue()"),
    })
    expect(errors).toEqual([expect.any(DatabaseError)])
    expect(errors).toMatchObject([{ sqlstate: '57014', retryable: true, outcomeUnknown: false }])
  })

  test('fails a handler that does not await it, without an unhandled rejection', SLOW, async () => {
    const scenario = mailing(async (mill) => void enqueueMail(mill))
    await expect(crashTest(scenario, { ...options(), only })).rejects.toMatchObject({
      reason: 'assertion',
      caseId: only,
    })
  })

  test('passes a handler that lets the error through', async () => {
    expect(await crashTest(mailing(enqueueMail), { ...options(), only })).toMatchObject({
      cases: 1,
    })
  })

  test.for<[string, Parameters<typeof mailing>[0]]>([
    ['calls in a step', (mill, run) => run.step('mail', async () => (await enqueueMail(mill)).id)],
    ['calls again', (mill) => enqueueMail(mill).catch(() => enqueueMail(mill))],
    [
      'changes the input after the call',
      (mill) => {
        const input = { to: 'ada' }
        const enqueued = mill.enqueue(mail, input)
        input.to = 'bob'
        return enqueued
      },
    ],
  ])('passes a handler that %s', SLOW, async ([, handler]) => {
    expect(await crashTest(mailing(handler), { ...options(), only })).toMatchObject({ cases: 1 })
  })

  test('is tried for each kind, and sampled only in a loop over one kind', SLOW, async () => {
    const kinds = ['a', 'b', 'c', 'd', 'e', 'e', 'e', 'e'].map((name) => defineJob(name))
    const failed: string[] = []
    await crashTest(
      async (mill) => {
        await mill.enqueue(job, 'ams')
        await mill.drain(
          defineHandlers().handle(job, async () => {
            for (const kind of kinds) await mill.enqueue(kind).catch(() => failed.push(kind.name))
          }),
        )
      },
      { ...options(), points: 'sampled' },
    )
    expect(failed).toEqual(['a', 'b', 'c', 'd', 'e', 'e', 'e'])
  })

  test('is tried at a signal and a send, but not outside a job', async () => {
    const failed: string[] = []
    await crashTest(async (mill) => {
      const { id } = await mill.enqueue(approval)
      await mill.enqueue(job, 'ams')
      await mill.drain(
        defineHandlers().handle(job, async () => {
          await mill.signal(approval, id, 'approved').catch(() => failed.push('signal'))
          await mill.send(hooks, 'paid').catch(() => failed.push('send'))
        }),
      )
    }, options())
    expect(failed).toEqual(['signal', 'send'])
  })
})

test('a listed fault has the points that it has by default', SLOW, async () => {
  const race = crashTest(outage(''), { ...options(), faults: ['race'] })
  await expect(race).rejects.toMatchObject({ caseId: 'race:job/votes/read/1' })
  const scenario = mailing((mill) => enqueueMail(mill).catch(() => undefined))
  const sqlError = crashTest(scenario, { ...options(), faults: ['sql-error'] })
  await expect(sqlError).rejects.toMatchObject({ caseId: 'sql-error:job/call/1' })
})

test('a scenario with one job is warned about only if the test asks for races', SLOW, async () => {
  const scenario = reading(() => server.pool.query('delete from votes'))
  const byDefault = await crashTest(scenario, options())
  expect([byDefault.races, server.warnings]).toEqual([0, []])
  expect(await crashTest(scenario, { ...options(), faults: 'all' })).toEqual(byDefault)
  expect(server.warnings).toEqual([expect.stringContaining('had a rival')])
})

type Publish = (send: FakeEffect<string>, run: Run) => Promise<unknown>

const CLAIM = `update post set state = 'claimed' where state = 'planned' returning 1`

/** Two jobs publish one post. */
function publishing(publish: Publish): CrashScenario {
  return async (mill) => {
    const send = fakeEffect<string>('send')
    await mill.query(`drop table if exists post; create table post as select 'planned' as state`)
    await mill.enqueueMany(job, ['first', 'second'])
    await mill.drain(
      defineHandlers().handle(job, async (_, run) => void (await publish(send, run))),
    )
    expect(send.applied).toEqual(['hello'])
  }
}

async function sendIfPlanned(send: FakeEffect<string>, idempotencyKey: string): Promise<void> {
  if ((await server.pool.query(`select from post where state = 'planned'`)).rowCount === 0) return
  await send('hello', { idempotencyKey })
  await server.pool.query(`update post set state = 'published'`)
}

describe('the advice for a race around a call to a service', () => {
  test('names a shared key and a transaction step', async () => {
    const scenario = publishing((send, run) => sendIfPlanned(send, run.id))
    await expect(crashTest(scenario, { ...options(), only: 'race:job/write/1' })).rejects.toThrow(
      /idempotency key that both jobs share.*claim the row in a transaction step/,
    )
  })

  test('a shared key passes every fault', SLOW, async () => {
    const scenario = publishing((send) => sendIfPlanned(send, 'post:1'))
    expect((await crashTest(scenario, options())).races).toBeGreaterThan(0)
  })

  test('a claim in a transaction step passes every fault', SLOW, async () => {
    const scenario = publishing(async (send, run) => {
      if (await run.transaction('claim', async (tx) => (await tx.query(CLAIM)).rows.length > 0))
        await run.step('send', (idempotencyKey) => send('hello', { idempotencyKey }))
    })
    expect((await crashTest(scenario, options())).races).toBeGreaterThan(0)
  })

  test('a claim outside a step loses the work at a crash', SLOW, async () => {
    const scenario = publishing(async (send, run) => {
      const { rowCount } = await server.pool.query(CLAIM)
      if (rowCount === 1) await send('hello', { idempotencyKey: run.id })
    })
    await expect(crashTest(scenario, options())).rejects.toThrow('a crash after the commit')
  })
})

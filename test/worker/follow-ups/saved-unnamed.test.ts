import { readFileSync } from 'node:fs'
import { Client } from 'pg'
import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from 'millrace'
import type { Run } from 'millrace'
import { testMill } from 'millrace/testing'
import { databaseOfFile, poolOfFile } from '../../support/file-database.ts'
import { slowUnless } from '../../support/tags.ts'
import { beforeWait, PROGRAMS, randomCounter } from './unnamed-programs.ts'
import type { Tools } from './unnamed-programs.ts'

const mail = defineJob('mail', { input: typed<unknown>() })
const job = defineJob('job', {
  carry: { next: 0 },
  retry: { backoff: { type: 'fixed', base: '1h', jitter: 0 } },
})
type Body = (run: Run<typeof job>) => unknown

const SAVED = new Map<string, { carry: { next: number }; rows: unknown[] }>(
  readFileSync(new URL('saved-by-0.7.0.jsonl', import.meta.url), 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line)),
)

function toolsOf(run: Run<typeof job>, hasNames = true): Tools {
  const anyRun: Run = run
  return {
    carry: run.carry,
    enqueue: (input, name) => anyRun.enqueue(mail, input, hasNames ? { name } : {}),
    step: (name, fn) => run.step(name, fn),
    failIn(...runs) {
      if (runs.includes(run.number)) throw new Error('try again')
    },
    wait: () => run.sleep('wait', '2h'),
  }
}

/** A job that has run for 90 minutes, with the follow-ups that 0.7.0 has saved by then. */
async function halfDone(title: string, program: (tools: Tools) => Promise<void>) {
  const mill = await testMill({ database: await poolOfFile(), logger: false })
  const { id } = await mill.enqueue(job)
  const drain = (body: Body, time: '90m' | '1d' = '1d') =>
    mill.drain(
      defineHandlers().handle(job, (_, run) => body(run)),
      { for: time },
    )
  await drain((run) => program({ ...toolsOf(run), enqueue: async () => {} }), '90m')
  const sql = new Client(await databaseOfFile())
  await sql.connect()
  await sql.query(
    `insert into ${mill.schema}.follow_ups (job_id, run, first_call, calls)
     select $1, * from json_to_recordset($2) as r(run int, first_call int, calls json)`,
    [id, JSON.stringify(SAVED.get(title)?.rows)],
  )
  const { rows } = await sql.query(
    `update ${mill.schema}.carries set follow_ups_from = 1 returning carry`,
  )
  await sql.end()
  expect(rows).toEqual([{ carry: SAVED.get(title)?.carry }])
  return {
    async refuse(body: Body): Promise<void> {
      await expect(drain(body)).rejects.toThrow("Refused 'unnamed-follow-up'")
      await mill.jobs.reschedule(id, { delay: '1h' })
    },
    async finish(body: Body): Promise<number> {
      await drain(body)
      expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed' })
      return (await mill.enqueued(mail)).length
    },
    [Symbol.asyncDispose]: () => mill.close(),
  }
}

describe.each(Object.entries(PROGRAMS))(
  'what 0.7.0 has saved for %s',
  (title, [program, count]) => {
    const options = slowUnless(
      title === 'a loop that repeats its last item' || title === 'a counter',
    )

    test('is written once if the upgrade adds names', options, async () => {
      await using t = await halfDone(title, program)
      expect(await t.finish((run) => program(toolsOf(run)))).toBe(count)
    })

    test('is written once if names are added after a refusal', { tags: ['slow'] }, async () => {
      await using t = await halfDone(title, program)
      await t.refuse((run) => program(toolsOf(run, false)))
      expect(await t.finish((run) => program(toolsOf(run)))).toBe(count)
    })
  },
)

test('unchanged code that makes no further call writes the saved ones', async () => {
  const title = 'a loop that repeats its last item'
  await using t = await halfDone(title, PROGRAMS[title]?.[0] ?? randomCounter)
  expect(await t.finish(() => null)).toBe(5)
})

test('a saved unnamed call with a random input is written beside the later call', async () => {
  await using t = await halfDone('a counter with a random input', randomCounter)
  expect(await t.finish((run) => randomCounter(toolsOf(run)))).toBe(3)
})

const askNow: Body = async (run) => {
  await run.transaction('ask', async (tx) => void (await tx.enqueue(mail, 'ask')))
  await toolsOf(run).wait()
}

const askAtEnd: Body = async (run) => {
  await toolsOf(run).wait()
  await toolsOf(run).enqueue('ask', 'ask')
}

describe.each(['a call before a wait', 'a named call before a wait'])('%s of 0.7.0', (title) => {
  test.each<[string, Body]>([
    ['its wait is over', (run) => beforeWait(toolsOf(run))],
    ['it moves into a transaction', askNow],
    ['it moves after the wait', askAtEnd],
  ])('is written once if %s', slowUnless(title === 'a call before a wait'), async (_, body) => {
    await using t = await halfDone(title, beforeWait)
    expect(await t.finish(body)).toBe(1)
  })
})

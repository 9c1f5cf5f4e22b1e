// @module-tag slow
import { describe, expect, test } from 'vitest'
import type { FailuresResponse } from '../../src/dashboard/api-types/overview.ts'
import type { JobPageResponse, LogLineResponse } from '../../src/dashboard/api-types/jobs.ts'
import type { PageResponse } from '../../src/dashboard/api-types/values.ts'
import { defineJob } from '../../src/index.ts'
import type { Mill } from '../../src/index.ts'
import { collect } from '../support/collect.ts'
import { setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { boardOf } from './board.ts'

const feed = defineJob('import-feed', { retry: { failures: 1 } })

/** A running job that has logged these lines, and has the last one as its progress message. */
async function startLogging(mill: Mill, lines: readonly string[]): Promise<string> {
  const worker = mill.worker({ abort: 'at-stop' }).handle(feed, (_input, run) => {
    for (const line of lines) run.log(line)
    run.progress(1, 2, lines.at(-1))
    return new Promise((resolve) => run.signal.addEventListener('abort', resolve))
  })
  await worker.start()
  const { id } = await mill.enqueue(feed)
  await until(async () => (await collect(mill.jobs.log(id))).length === lines.length)
  await until(async () => JSON.stringify(await mill.jobs.get(id)).includes('"done":1'))
  return id
}

async function die(mill: Mill, error: Error): Promise<string> {
  const { id } = await mill.enqueue(feed)
  const [handle] = await mill.claim({ kinds: [feed] })
  await handle?.fail(error)
  return id
}

const TEXTS: readonly (readonly [stored: string, shown?: string])[] = [
  ['GET https://a.test/feed?token=s3cr3t&page=2', 'GET https://a.test/feed?token=hidden&page=2'],
  ['connecting to postgres://ada:s3cr3t@db/shop', 'connecting to postgres://ada:hidden@db/shop'],
  ['sent Authorization: Bearer s3cr3t.abc', 'sent Authorization: Bearer hidden'],
  ['x-api-key: s3cr3t', 'x-api-key: hidden'],
  ['Cookie: sid=s3cr3t; theme=dark', 'Cookie: hidden'],
  ['body {"user":"ada","password":"s3cr3t"}', 'body {"user":"ada","password":"hidden"}'],
  ["options { apiKey: 's3cr3t', retries: 3 }", "options { apiKey: 'hidden', retries: 3 }"],
  ['put https://s3.test/a?X-Amz-Signature=s3cr3t', 'put https://s3.test/a?X-Amz-Signature=hidden'],
  ['switched to Basic monthly'],
  ['used maxTokens: 1024'],
  ['invalid token: it has expired'],
  ['discarded=3, pass 2 of 5'],
  ['POST http://auth:8080/login'],
  ['ERR_TOKEN_EXPIRED'],
]
const stored = TEXTS.map(([text]) => text)
const shown = TEXTS.map(([text, redacted = text]) => redacted)

describe('the log of a job', () => {
  test('has no secrets and all else, as has the progress message', async () => {
    await using t = await setup()
    const id = await startLogging(t.mill, stored.toReversed())
    const board = boardOf(t.mill)
    const page: JobPageResponse = Object((await board.get(`api/jobs/${id}`)).json)
    expect(page.log?.items.map(({ text }) => text)).toEqual(shown)
    expect(page.job.progress).toEqual({ done: 1, total: 2, message: shown[0] })
    expect((await board.get(`api/jobs/${id}/log`)).json).toEqual(page.log)
  })

  test('obeys payloads and redact like a note', async () => {
    await using t = await setup()
    const id = await startLogging(t.mill, ['patient Ada'])
    const viewer = boardOf(t.mill, { access: () => 'view' })
    const page = await viewer.get(`api/jobs/${id}`)
    expect(page.json).toMatchObject({ log: null, job: { progress: { done: 1 } } })
    expect(page.text).not.toContain('Ada')
    expect((await viewer.get(`api/jobs/${id}/log`)).status).toBe(403)
    const strict = boardOf(t.mill, { redact: (_value, { kind, part }) => `${part} of ${kind}` })
    expect((await strict.get(`api/jobs/${id}`)).json).toMatchObject({
      log: { items: [{ text: 'note of import-feed', run: 1 }] },
      job: { progress: { message: 'note of import-feed' } },
    })
  })

  test('and the progress of an ended job obey the same rules', async () => {
    await using t = await setup()
    const { id } = await t.mill.enqueue(feed)
    const worker = t.mill.worker().handle(feed, (_input, run) => run.progress(1, 2, 'patient Ada'))
    await worker.run({ until: 'idle' })
    const page = await boardOf(t.mill, { access: () => 'view' }).get(`api/jobs/${id}`)
    expect(page.json).toMatchObject({ job: { state: 'completed', progress: { done: 1 } } })
    expect(page.text).not.toContain('Ada')
    const redacted = await boardOf(t.mill, { redact: () => 'hidden' }).get(`api/jobs/${id}`)
    expect(redacted.json).toMatchObject({ job: { progress: { message: 'hidden' } } })
    expect(redacted.text).not.toContain('Ada')
  })

  test('is paged in both directions', async () => {
    await using t = await setup()
    const id = await startLogging(
      t.mill,
      Array.from({ length: 70 }, (_, at) => String(at)),
    )
    const board = boardOf(t.mill)
    const { log }: JobPageResponse = Object((await board.get(`api/jobs/${id}`)).json)
    expect(log?.items).toHaveLength(50)
    const texts = async (query: string): Promise<string[]> => {
      const { json } = await board.get(`api/jobs/${id}/log?${query}`)
      const page: PageResponse<LogLineResponse> = Object(json)
      return page.items.map(({ text }) => text)
    }
    expect(await texts(`cursor=${log?.next}&limit=2`)).toEqual(['19', '18'])
    expect(await texts(`order=oldest&cursor=${log?.items[2]?.cursor}`)).toEqual(['68', '69'])
    for (const query of ['cursor=x', 'limit=201', 'order=up', 'text=a']) {
      expect((await board.get(`api/jobs/${id}/log?${query}`)).status).toBe(400)
    }
  })
})

test('the code and the causes of an error have no secrets and all else', async () => {
  await using t = await setup()
  const board = boardOf(t.mill, { access: () => 'view', payloads: 'view' })
  for (const [text, expected = text] of TEXTS) {
    const cause = Object.assign(new Error(text), { code: text, status: 503 })
    const id = await die(t.mill, Object.assign(new Error(text, { cause }), { code: text }))
    const page = await board.get(`api/jobs/${id}`)
    const error = { message: expected, code: expected, status: 503 }
    expect(page.json).toMatchObject({
      job: { error },
      journal: { items: [{ error: { ...error, causes: [error] } }] },
    })
    expect(page.text).not.toContain('s3cr3t')
  }
})

test('a group of failures shows no part of a secret', async () => {
  await using t = await setup()
  for (const text of [
    'password: hunter2',
    'Bearer hunter2.x',
    'redis://a:hunter=2@cache.test/1',
    'token=hunter2',
  ]) {
    await die(t.mill, new Error(text))
  }
  expect((await boardOf(t.mill).get('api/failures')).text).not.toContain('hunter')
})

test.each([
  ['the default', {}],
  ['a custom', { redact: () => 'hidden' }],
])('with %s redact, the error of a group retries exactly its jobs', async (_title, options) => {
  await using t = await setup()
  for (const fields of [
    {},
    { status: 401 },
    { status: 503 },
    { status: 503 },
    { code: 'token=a' },
    { code: 'token=b' },
  ]) {
    await die(t.mill, Object.assign(new Error('refused'), fields))
  }
  const board = boardOf(t.mill, options)
  const { groups }: FailuresResponse = Object((await board.get('api/failures')).json)
  expect(groups).toHaveLength(5)
  for (const { error, dead, example } of groups) {
    const { json } = await board.post('api/jobs/retry', { filter: { state: ['dead'], error } })
    expect(json).toMatchObject({ applied: dead })
    expect(await t.mill.jobs.get(example)).toMatchObject({ state: 'pending' })
  }
})

test.each(['view', 'operate'] as const)(
  'a filter does not confirm a guess of a hidden code with the level %s',
  async (level) => {
    await using t = await setup()
    await die(t.mill, Object.assign(new Error('refused'), { code: 'token=a' }))
    const board = boardOf(t.mill, { access: () => level })
    const { groups }: FailuresResponse = Object((await board.get('api/failures')).json)
    for (const exact of [true, false]) {
      const error = { name: 'Error', message: groups[0]?.error.message, code: 'token=a', exact }
      expect((await board.post('api/jobs/query', { state: ['dead'], error })).json).toMatchObject({
        items: [],
      })
    }
  },
)

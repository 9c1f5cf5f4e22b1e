// @module-tag slow
import { expect, test } from 'vitest'
import { millrace } from '../support/command-line.ts'
import { insertFinished } from '../support/finished.ts'
import { setup } from '../support/mill.ts'

test('failures are grouped, and the dead jobs of a group can be listed and retried', async () => {
  await using t = await setup()
  const run = (...args: string[]) => millrace([...args, '-d', t.url, '-s', t.schema])
  const [one, other] = [await insertFinished(t.sql), await insertFinished(t.sql, { kind: 'mail' })]
  await t.sql.query(`update finished set finished_at = now() - interval '1 minute'`)
  const error = { name: 'HttpError', message: 'status: 503\nlater' }
  await t.sql.query('update finished set error = $1 where job_id = $2', [error, one])

  const table = await run('jobs', 'failures', '--last', '1d')
  expect(table.out).toMatch(/^kind +error +runs +dead +retrying/)
  expect(table.out).toMatch(/ended +HttpError: status: 503 +1 +1 +0 /)
  const found = JSON.parse((await run('jobs', 'failures', '--kind', 'mail', '--json')).out)
  expect(found).toMatchObject({ isComplete: true, groups: [{ kind: 'mail', example: other }] })
  expect((await run('jobs', 'failures', '--kind', 'none')).out).toContain('no run failed since')

  const same = ['--error', 'HttpError: status: #']
  const dead = await run('jobs', 'dead', ...same)
  expect(dead.out.split('\n').slice(1).join('')).toMatch(
    new RegExp(`^${one} .*HttpError: status: 503$`),
  )
  const page = await run('jobs', 'dead', '--limit', '1')
  expect(page.err).toContain('more: --cursor ')
  const why = ['--by', 'ada', '--why', 'the service is back']
  expect((await run('jobs', 'retry', ...same, ...why)).out).toBe('enqueued again: 1 of 1\n')
  expect((await run('jobs', 'journal', one)).out).toContain('by ada; the service is back')
})

test('groups that differ only in their status or code are told apart by flags', async () => {
  await using t = await setup()
  const run = (...args: string[]) => millrace(['jobs', ...args, '-d', t.url, '-s', t.schema])
  const ids = []
  for (const fields of [{ status: 401 }, { status: 503 }, { code: 'EPIPE' }]) {
    ids.push(await insertFinished(t.sql))
    const error = { name: 'Error', message: 'refused', ...fields }
    await t.sql.query('update finished set error = $1, finished_at = now() where job_id = $2', [
      error,
      ids.at(-1),
    ])
  }
  expect((await run('failures')).out).toMatch(/ status +code\n[^]* 503/)
  const dead = async (...flags: string[]) =>
    (await run('dead', '--error', 'Error: refused', ...flags)).out.match(/^\w{26}/gm)
  expect(await dead()).toHaveLength(3)
  expect(await dead('--error-status', '503')).toEqual([ids[1]])
  expect(await dead('--error-status', 'none', '--error-code', 'EPIPE')).toEqual([ids[2]])
  expect((await run('dead', '--error-code', 'EPIPE')).err).toContain('pass --error with it')
  expect((await run('dead', '--error', 'Error', '--error-status', 'x')).err).toContain(
    'such as 503',
  )
})

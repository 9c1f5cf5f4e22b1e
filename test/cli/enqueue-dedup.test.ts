// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob } from 'millrace'
import { publish } from '../jobs/add-job/calls.ts'
import { millrace } from '../support/command-line.ts'
import { setup } from '../support/mill.ts'

test('enqueue takes a dedup key with its rule', async () => {
  await using t = await setup()
  async function enqueue(...args: readonly string[]): Promise<string> {
    const target = ['-d', t.url, '--schema', t.schema]
    return (await millrace(['enqueue', 'remind', ...args, '--dedup-key', 'k', ...target])).out
  }
  const [id = ''] = (await enqueue('1')).split(' ')
  const at = '2999-01-01T00:00:00Z'
  expect(await enqueue('2', '--dedup-due', 'new', '--at', at)).toBe(`${id} replaced\n`)
  expect(await enqueue('3', '--dedup-scope', 'live', '--merge', 'keep')).toBe(`${id} kept\n`)
  expect(await t.mill.jobs.get(id)).toMatchObject({ input: 2, dueAt: new Date(at) })
  await t.mill.jobs.cancel(id)
  const lacking = ['enqueue', 'remind', '--dedup-key', 'k', '--dedup-scope', 'record']
  const { err } = await millrace([...lacking, '-d', t.url, '--schema', t.schema])
  expect(err).toMatch(/--keep.*How late can a duplicate come/)
  expect(await enqueue('4', '--dedup-scope', 'record', '--keep', '90d')).toBe(`${id} kept\n`)
})

test('enqueue with --at and a key needs --dedup-due, also if the kind declares the key', async () => {
  await using t = await setup()
  await publish(t, [defineJob('remind', { dedup: 'k' })])
  const command = ['enqueue', 'remind', '--at', '2999-01-01', '-d', t.url, '--schema', t.schema]
  for (const flags of [['--dedup-key', 'k'], ['--declared']]) {
    expect((await millrace([...command, ...flags])).err).toContain('--dedup-due')
    expect((await millrace([...command, ...flags, '--dedup-due', 'new'])).out).toMatch(/ed\n$/)
  }
})

test.each([
  ['--dedup-scope live', 'need a key'],
  ['--dedup-key=', 'it is empty'],
  ['--dedup-key k --dedup-scope running', 'pending, live, record'],
  ['--dedup-key k --dedup-scope record --dedup-due new', 'never changes'],
  ['--dedup-key k --dedup-scope record --merge replace', 'never changes'],
  ['--dedup-key k --merge keep --dedup-due new', 'never changes'],
])('enqueue %s is refused before it needs a database', async (args, text) => {
  const { err } = await millrace(['enqueue', 'remind', ...args.split(' ')])
  expect(err).toContain(text)
})

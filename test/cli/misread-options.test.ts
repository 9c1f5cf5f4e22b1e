// @module-tag slow
import { expect, test } from 'vitest'
import { hostOption } from '../../src/cli/input/values.ts'
import { millrace } from '../support/command-line.ts'
import { freshNamespace } from './namespace.ts'

test.each<readonly [args: readonly string[], code: number, text: string]>([
  [['jobs', 'cancel', '--text', ''], 2, 'it is blank'],
  [['jobs', 'retry', '--kind', 'mail', '--text', ''], 2, 'it is blank'],
  [['queues', 'pause', '*'], 2, 'not a wildcard'],
  [['cleanup', '--finished-before', '2030-02-31'], 2, 'no such day'],
  [['jobs', 'cancel', '-k', 'a', '--why', '--dry-run'], 2, 'its value is missing'],
  [['jobs', 'retry', '-k', '--queue=mail'], 2, 'write --kind=--queue=mail'],
  [['enqueue', 'a', '--delay', '30000'], 2, '"--delay" got "30000": expected a number and a unit'],
  [['enqueue', 'a', '-q', 'x', '-q', 'y'], 0, '--queue takes one value'],
  [['queues', 'pause', 'all'], 0, 'no waiting job or worker has the queue "all"'],
  [['queues', 'resume', '*'], 0, 'not a wildcard'],
  [['jobs', 'cancel', '--text', 'a', '--text', 'b'], 0, '--text takes one value'],
  [['cleanup', '--older-than', '1d', '-k', 'a', '-k', 'b'], 0, '--kind takes one value'],
  [['jobs', 'failures', '-k', 'a', '-k', 'b'], 0, '--kind takes one value'],
  [['jobs', 'list', '--all', '-n', '5'], 0, '--limit has no effect with --all'],
  [['stats', '--every', '1s'], 0, '--every has no effect without --watch'],
  [['stats', '--attention', '--watch'], 0, '--watch has no effect'],
  [['metrics', '--host', '127.0.0.1'], 0, '--host has no effect without --port'],
])('%j exits with %i and prints: %s', async (args, code, text) => {
  const result = await millrace([...args, ...(await freshNamespace()).args])
  expect(result).toMatchObject({ code, err: expect.stringContaining(text) })
})

test.each([
  'jobs cancel -k a -k b',
  'cleanup --older-than 1d',
  'jobs list --all',
  'jobs cancel -k a --why=--dry-run',
])('%s prints no warning', async (line) => {
  const result = await millrace([...line.split(' '), ...(await freshNamespace()).args])
  expect(result).toMatchObject({ code: 0, err: '' })
})

test('the command line sets a crash limit, and says which defaults it replaces', async () => {
  const { args } = await freshNamespace()
  const run = (line: string) => millrace([...line.split(' '), ...args])
  await run('queues set sms --failures 1 --crashes 1')
  expect((await run('queues list')).out).toContain('"crashes":1')
  expect((await run('queues set sms --failures 1')).err).toContain(
    'replaced {"retry":{"failures":1,"crashes":1}}',
  )

  const [id] = (await run('enqueue sms --crashes 3')).out.split(' ')
  expect(JSON.parse((await run(`jobs show ${id} --json`)).out)).toMatchObject({ crashLimit: 3 })
})

test('an empty host does not mean all interfaces', () => {
  expect(() => hostOption('')).toThrow('expected an address')
})

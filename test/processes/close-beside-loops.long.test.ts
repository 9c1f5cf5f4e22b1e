import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { databaseOfFile, freshSchema } from '../support/file-database.ts'

const program = fileURLToPath(new URL('close-beside-loops.mjs', import.meta.url))

test.each([
  'consume',
  'consume with an aborted signal',
  'enqueue',
  'subscribe',
  'listen',
  'events',
  'lock',
  'wait',
  'claim',
  'run of a worker',
])('a client closes although a loop keeps retrying whatever fails: %s', async (verb) => {
  const args = [program, await databaseOfFile(), await freshSchema(), verb]
  const child = spawn(process.execPath, args, { stdio: 'inherit', timeout: 120_000 })
  expect(await once(child, 'exit')).toEqual([0, null])
})

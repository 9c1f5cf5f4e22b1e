// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob, open } from 'millrace'
import { millrace } from '../support/command-line.ts'
import { freshDatabase } from '../support/database.ts'
import { UNUSUAL_NAMES } from './unusual-names.ts'

test('the command line works in namespaces with unusual names, and sees only its own', async () => {
  await using database = await freshDatabase()
  const [first, second] = [UNUSUAL_NAMES[0], UNUSUAL_NAMES[1]].map(
    ([schema = '', prefix = ''] = ['', '']) => [
      '--database',
      database.url,
      '-s',
      schema,
      '-p',
      prefix,
    ],
  )
  for (const environment of [first ?? [], second ?? []]) {
    expect(await millrace(['migrate', 'up', ...environment])).toMatchObject({ code: 0, err: '' })
    expect(await millrace(['migrate', 'status', '--check', ...environment])).toMatchObject({
      code: 0,
    })
    expect(await millrace(['verify', ...environment])).toMatchObject({ code: 0, err: '' })
  }
  const result = await millrace(['enqueue', 'hello', '{"n":1}', ...(first ?? [])])
  expect(result).toMatchObject({ code: 0, err: '' })
  const listed = await millrace(['jobs', 'list', '--json', ...(first ?? [])])
  expect(listed.out).toContain('"kind":"hello"')
  const others = await millrace(['jobs', 'list', '--json', ...(second ?? [])])
  expect(others).toMatchObject({ code: 0, out: '' })
})

test('a notification only reaches clients of its own namespace', async () => {
  await using database = await freshDatabase()
  const kind = defineJob('received')
  const options = { migrate: 'auto', logger: false } as const
  await using one = await open(database.url, { ...options, schema: 'One' })
  await using other = await open(database.url, { ...options, schema: 'one' })
  const [mine, theirs] = [one.listen('news'), other.listen('news')]
  await Promise.all([mine.ready(), theirs.ready()])
  const received: string[] = []
  const reading = (async () => {
    for await (const message of theirs)
      if (message.type === 'message') received.push(message.payload)
  })()
  await one.notify('news', 'for one')
  await one.enqueue(kind)
  await other.notify('news', 'for the other')
  for await (const message of mine) {
    if (message.type === 'message') break
  }
  await expect.poll(() => received).toEqual(['for the other'])
  await theirs.close()
  await reading
})

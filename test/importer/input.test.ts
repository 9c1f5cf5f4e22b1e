// @module-tag slow
import { readFileSync } from 'node:fs'
import { defineJob } from 'millrace'
import { expect, test } from 'vitest'
import { parseCrontab } from '../../src/importer/graphile-worker/crontab.ts'
import { exportedKinds } from '../../src/importer/kinds.ts'
import { millrace } from '../support/command-line.ts'
import { databaseUrl, postgresUrl } from '../support/database.ts'

test.each([
  ['sidekiq', 'pg-boss, graphile-worker, bullmq'],
  ['pg-boss --kind mail', 'write old=new'],
  ['pg-boss --kind a=b --kind a=c', 'a appears twice'],
  ['pg-boss --kind a=millrace.b', 'reserved for Millrace'],
  ['pg-boss --priority top=1', 'an integer'],
  ['pg-boss --priority 1=10', '10'],
  ['pg-boss --ignore all', 'expected one of order'],
  ['pg-boss --max-payload 1MB', '1MB'],
  ['pg-boss --crontab crontab', 'it is for graphile-worker'],
  ['pg-boss --timezone UTC', 'it is for bullmq'],
  ['pg-boss ./absent.js', 'no such file'],
  ['bullmq --timezone Berlin', 'Europe/Berlin'],
  ['pg-boss --redis redis://127.0.0.1:1', 'it is for bullmq'],
  ['bullmq --from-prefix shop', 'Pass --redis too'],
  ['bullmq --redis redis://127.0.0.1:1 --from-schema shop', 'use --from-prefix'],
  ['bull', 'Pass --redis'],
  ['bull --redis redis://127.0.0.1:1', 'the package bull was not found'],
  ['bullmq --redis=', 'expected a URL'],
  ['bullmq --redis redis://127.0.0.1:1', 'npm install bullmq'],
  ['graphile-worker --crontab ./absent', 'cannot be read'],
])('import %s is rejected before it connects', async (args, message) => {
  const url = databaseUrl(await postgresUrl(), 'absent')
  const { code, err } = await millrace(['import', ...args.split(' '), '-d', url])
  expect([code, err]).toEqual([2, expect.stringContaining(message)])
})

test.each([
  'bullmq --redis redis://:hunter2@127.0.0.1:1',
  'bullmq --redis redis://127.0.0.1:1?password=hunter2',
  'bullmq --redis redis://:hunter2',
  'bullmq --redis hunter2@127.0.0.1:1',
  'bullmq --redis redis://ada:1/hunter2@127.0.0.1:1',
  'bullmq --redis redis://ada:1#hunter2@127.0.0.1:1',
  'bullmq --redis redis://ada:1?hunter2@127.0.0.1:1',
  'bullmq --redis-url=redis://:hunter2@127.0.0.1:1',
  'bullmq redis://:hunter2@127.0.0.1:1 --json',
  'redis://:hunter2@127.0.0.1:1 --json',
  'pg-boss --redis redis://:hunter2@127.0.0.1:1',
])('the error about import %s has no password', async (args) => {
  const url = databaseUrl(await postgresUrl(), 'absent')
  const { code, err } = await millrace(['import', ...args.split(' '), '-d', url])
  expect([code, err]).toEqual([2, expect.not.stringContaining('hunter2')])
})

test('a module must export kinds, and each name once', () => {
  const a = defineJob('a')
  expect([
    ...exportedKinds('m', { a, none: null, default: { a, b: defineJob('b') } }).keys(),
  ]).toEqual(['a', 'b'])
  expect(() => exportedKinds('m', { name: 'a' })).toThrow('exports no kinds')
  expect(() => exportedKinds('m', { a, b: defineJob('a') })).toThrow('two kinds named "a"')
})

test('a crontab has comments, options and payloads in JSON5', () => {
  const text =
    "# nightly\r\n\r\n 30\t4 1-31 * 1  mail/send ?id=a&fill=1d2h&max=3&priority=-1&jobKey=k {to:'#é',} \r\n0 0 13 * 1-7 sweep"
  expect(parseCrontab(text)).toEqual([
    {
      id: 'a',
      task: 'mail/send',
      cron: '30 4 * * 1',
      payload: '{"to":"#é"}',
      fillMs: 93_600_000,
      maxAttempts: 3,
      priority: -1,
      jobKey: 'k',
    },
    {
      id: 'sweep',
      task: 'sweep',
      cron: '0 0 13 * *',
      payload: '{}',
      fillMs: 0,
      maxAttempts: 25,
      priority: 0,
    },
  ])
})

test.each([
  ['0 4 * * mail', 'write five fields'],
  ['0 4 * * * mail ?tries=3', 'there is no option "tries"'],
  ['0 4 * * * mail ?fill=2', 'fill cannot be "2"'],
  ['0 4 * * * mail ?max=1&max=2', 'max appears twice'],
  ['0 4 * * * mail {a:}', 'the payload cannot be read'],
  ['0 4 * * * sweep', 'an earlier line has the id'],
])('the crontab line "%s" is rejected with its number', (line, message) => {
  expect(() => parseCrontab(`* * * * * sweep\n${line}`)).toThrow(`line 2: ${message}`)
})

test.each([
  ['index.js', false],
  ['parts/program.js', false],
  ['parts/run-import.js', true],
])('%s loads the importer: %s', (entry, isLoaded) => {
  const files = new Set([new URL(`../../dist/${entry}`, import.meta.url).href])
  let code = ''
  for (const file of files) {
    const text = readFileSync(new URL(file), 'utf8')
    for (const [, path = ''] of text.matchAll(/^import .*"(\..*)";$/gm))
      files.add(new URL(path, file).href)
    code += text
  }
  expect(/src\/importer\/|"json5"/.test(code)).toBe(isLoaded)
})

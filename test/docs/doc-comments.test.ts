import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { compilerErrors } from '../support/compiler.ts'

const src = fileURLToPath(new URL('../../src/', import.meta.url))

// What an example may use without declaring it: things that belong to the reader's application.
// Values of the package are not among them, so an example imports those itself.
const PRELUDE = `
import type { Express, RequestHandler } from 'express'
import { defineJob, defineOutbox, defineStream, typed } from 'millrace'
import type { Handlers, Mill, Run, Worker } from 'millrace'
import type { Sql } from 'postgres'

const definitions = {
  billing: defineJob('billing', { input: typed<{ month: number }>() }),
  charge: defineJob('charge', {
    input: typed<{ cents: number }>(),
    result: typed<{ receipt: string }>(),
  }),
  index: defineJob('index', { input: typed<{ id: string }>() }),
  order: defineJob('order', {
    input: typed<{ orderId: string; cents: number }>(),
    signals: { packed: typed<{ parcel: string }>() },
  }),
  report: defineJob('report'),
  ship: defineJob('ship', { input: typed<{ orderId: string }>() }),
  sweep: defineJob('sweep', { input: typed<{ max: number }>() }),
  welcome: defineJob('welcome', { input: typed<{ userId: string }>() }),
  orders: defineStream('orders', { data: typed<{ orderId: string; status: string }>() }),
  webhooks: defineOutbox('webhooks', { message: typed<{ orderId: string; status: string }>() }),
}
type App = typeof definitions
// The key is required, so that an example without one does not compile.
type CallOptions = { idempotencyKey: string; signal?: AbortSignal }

declare global {
  const billing: App['billing'], charge: App['charge'], index: App['index'], order: App['order']
  const report: App['report'], ship: App['ship'], sweep: App['sweep'], welcome: App['welcome']
  const orders: App['orders'], webhooks: App['webhooks']
  const mill: Mill, worker: Worker, handlers: Handlers<string>, run: Run<App['order']>
  const id: string, orderId: string, userId: string, url: string, cents: number
  const signal: AbortSignal, sql: Sql, app: Express, requireLogin: RequestHandler
  const cache: { reload(): Promise<void>; update(value: unknown): void }
  const connection: { execute(text: string, values: readonly unknown[]): Promise<object[]> }
  const search: { upsert(documents: readonly { id: string }[]): Promise<void> }
  function chargeCard(cents: number, options: CallOptions): Promise<{ receipt: string }>
  function isAdmin(request: Request): boolean
  function isPaid(orderId: string): Promise<boolean>
  function sendMail(userId: string, options: CallOptions): Promise<void>
  function shipOrder(orderId: string, options: CallOptions): Promise<void>
  function signUp(mill: Mill, userId: string): Promise<void>
  function writeReport(options: { token?: number; signal: AbortSignal }): Promise<void>
}`

const INVALID = `/**
 * @example
 * \`\`\`ts
 * await mill.enqueue(welcome, { userId: 7 })
 * \`\`\`
 */`

test('all examples in doc comments compile against the built package', { tags: ['slow'] }, () => {
  const examples = readdirSync(src, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts'))
    .flatMap((path) => examplesOf(path, readFileSync(join(src, path), 'utf8')))
  expect(examples.length).toBeGreaterThan(0)

  const programs = new Map([['prelude.ts', PRELUDE], ...examples, ...examplesOf('bad', INVALID)])
  // Without `paths`, the name of the package resolves to `dist`. NestJS uses parameter properties.
  expect(compilerErrors(programs, { paths: {}, erasableSyntaxOnly: false })).toEqual([
    expect.stringMatching(/^bad-2\.ts\(4,\d+\): error TS2322/),
  ])
})

test('an example without a ts fence is an error', () => {
  expect(() => examplesOf('a.ts', '/**\n * @example\n * open()\n */')).toThrow('a.ts:2')
})

const EXAMPLE = /\* @example\b(?:\n *\* ```ts\n([^]*?)\n *\* ```\n)?/g

/** Each example as a file name and a module. It keeps the line numbers of its source file. */
function examplesOf(path: string, source: string): readonly (readonly [string, string])[] {
  return [...source.matchAll(EXAMPLE)].map(({ 1: code, index }) => {
    const line = source.slice(0, index).split('\n').length
    if (code === undefined) throw new Error(`${path}:${line}: put the example in a ts fence`)
    const program = `${'\n'.repeat(line + 1)}${code.replaceAll(/^ *\* ?/gm, '')}\nexport {}\n`
    return [`${path.replaceAll(/\W+/g, '-')}-${line}.ts`, program]
  })
}

import { migrations, open } from 'millrace'
import type { Mill } from 'millrace'
import type { ImportReport } from '../../src/importer/report.ts'
import { millrace, moduleFolder } from '../support/command-line.ts'
import { freshPeerDatabase } from '../support/database.ts'
import { runSql } from '../support/sql.ts'

/** A database with Millrace's tables, and a module of kinds. */
export interface Fixture extends AsyncDisposable {
  readonly url: string
  readonly mill: Mill
  readonly module: string
  /** The command line of an import. */
  readonly args: readonly string[]
  sql(text: string): Promise<Record<string, unknown>[]>
  run(...args: string[]): Promise<ImportReport & { readonly code: number | null }>
  /** Called before the database is dropped, the last one first. */
  defer(close: () => unknown): void
}

const KINDS = `
import { defineJob, defineOutbox, typed } from 'millrace'
import { z } from 'zod'
export const mail = defineJob('mail', { input: z.object({ n: z.number() }), queue: 'post' })
export const brief = defineJob('brief', { input: typed(), keep: { completed: 0 } })
export const sweep = defineJob('sweep')
export const strict = defineJob('strict', { input: z.strictObject({ n: z.number() }) })
export const ledger = defineOutbox('ledger', { message: typed() })
export const draft = defineJob('draft', { input: typed(), dedup: { key: ({ of }) => of, debounce: '1h' } })
export const once = defineJob('once', { input: typed(), retry: { failures: 1, crashes: 1 } })
export const alone = defineJob('alone', { input: typed(), retry: { failures: 3 }, dedup: { key: 'k', scope: 'live' } })
const serial = { input: typed(), queue: 'accounts' }
export const debit = defineJob('debit', { ...serial, limits: { perGroup: { concurrency: 1 } } })
export const credit = defineJob('credit', serial)
export const audit = defineJob('audit', { ...serial, group: ({ of }) => of })
export const sync = defineJob('sync', { input: typed(), queue: 'sync', limits: { concurrency: 5, perGroup: { concurrency: 2 } } })
export const call = defineJob('call', { input: typed(), queue: 'api', limits: { rate: { limit: 9, per: '1s' } } })`

export async function createFixture(source: string): Promise<Fixture> {
  const { url, drop } = await freshPeerDatabase()
  await using tables = migrations(url)
  await tables.up()
  const mill = await open(url, { logger: false })
  const folder = await moduleFolder({ 'jobs.js': KINDS })
  const closers: (() => unknown)[] = [() => mill.close(), folder[Symbol.asyncDispose], drop]
  const args = ['import', source, '-d', url]
  return {
    url,
    mill,
    args,
    module: folder.path('jobs.js'),
    sql: (text) => runSql(url, text),
    async run(...more) {
      const { code, out, err } = await millrace([...args, '--json', ...more])
      if (out === '') throw new Error(err)
      return { code, ...JSON.parse(out) }
    },
    defer: (close) => void closers.unshift(close),
    async [Symbol.asyncDispose]() {
      for (const close of closers) await close()
    },
  }
}

/** Why jobs stay, a line for each old queue and reason. */
export function reasons({ jobs }: ImportReport): string {
  return jobs
    .filter(({ outcome }) => outcome === 'stays')
    .flatMap(({ from, notes }) => notes.map(({ count, text }) => `${from} ${count} ${text}`))
    .join('\n')
}

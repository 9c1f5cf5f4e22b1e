// @module-tag slow
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { application, type Application } from '../support/application.ts'

let app: Application
let files: readonly string[]

beforeAll(() => {
  app = application()
  files = readdirSync(app.millrace, { recursive: true, encoding: 'utf8' })
})
afterAll(() => app[Symbol.dispose]())

test('the package contains only what users run and read', () => {
  const unexpected = files.filter((name) => /\.\w+$/.test(name) && !EXPECTED.test(name))
  expect(unexpected).toEqual([])
})

const EXPECTED =
  /^(?:package\.json|docs\/.+\.md|docs\/reference\/schema\.sql|docs\/(?:alerts|grafana|images)\/[\w-]+\.(?:yaml|json|png)|[A-Z]+\.md|examples\/(?:[\w-]+\/)*(?:[\w.-]+\.(?:tsx?|json|html)|public\/\w+\.(?:html|js)|drizzle\/\w+\.sql|README\.md)|dist\/(?:[\w-]+\/)*[\w-]+\.(?:c?js|js\.map|d\.ts|d\.cts)|dist\/dashboard\/THIRD-PARTY-LICENSES\.md|dist\/new-database\.br)$/

test('the migrations in the package equal the files of the repository', async () => {
  const packed = join(app.millrace, 'dist', 'parts', 'packed-migrations.js')
  const { SQL_FILES }: { readonly SQL_FILES: Readonly<Record<string, string>> } = await import(
    pathToFileURL(packed).href
  )
  const folder = fileURLToPath(new URL('../../src/database/migrations/', import.meta.url))
  const sources = readdirSync(folder).map((name) => [
    name,
    readFileSync(join(folder, name), 'utf8'),
  ])
  expect(SQL_FILES).toEqual(Object.fromEntries(sources))
})

test('only the demo looks for other files at run time, to find a package', () => {
  const usingImportMeta = files
    .filter((name) => /^dist\/.*\.c?js$/.test(name))
    .filter((name) => readFileSync(join(app.millrace, name), 'utf8').includes('import.meta'))
  expect(usingImportMeta).toEqual(['dist/parts/run-demo.js'])
})

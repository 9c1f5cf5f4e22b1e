// @module-tag slow
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { application, type Application, run } from '../support/application.ts'

let app: Application

beforeAll(() => {
  app = application('flat', ['@opentelemetry/api', '@nestjs/common', '@nestjs/core'])
})
afterAll(() => app[Symbol.dispose]())

test('require and import of one program get the same module', () => {
  const program = `
    const required = require('millrace')
    import('millrace').then(({ open }) => console.log(open === required.open))`
  expect(run('node', ['--eval', program], { cwd: app.folder })).toBe('true\n')
})

test('`millrace/otel` can be required, and is not loaded by the others', () => {
  const program = `
    const { open } = require('millrace')
    const isLoaded = Object.keys(require.cache).some((path) => path.includes('opentelemetry'))
    const { tracing } = require('millrace/otel')
    open('memory:', { tracing: tracing() }).then((mill) => mill.close()).then(() => console.log(isLoaded))`
  expect(run('node', ['--liftoff-only', '--eval', program], { cwd: app.folder })).toBe('false\n')
})

test('tools without support for ES modules get CommonJS files with the same exports and no import()', () => {
  const files = readdirSync(join(app.millrace, 'dist'), { recursive: true, encoding: 'utf8' })
  const sources = files
    .filter((name) => name.endsWith('.cjs'))
    .map((name) => readFileSync(join(app.millrace, 'dist', name), 'utf8'))
  expect(sources.length).toBeGreaterThan(1)
  expect(sources.filter((text) => /\bimport\(|\bimport\.meta\b/.test(text))).toEqual([])

  const program = `
    for (const entryPoint of ['index', 'define', 'dashboard/index', 'testing/index', 'otel/index', 'nestjs/index', 'metrics/index']) {
      const required = require('./node_modules/millrace/dist/' + entryPoint + '.cjs')
      const names = import('./node_modules/millrace/dist/' + entryPoint + '.js').then(Object.keys)
      names.then((names) => console.log(String(names) === String(Object.keys(required).sort())))
    }`
  expect(run('node', ['--eval', program], { cwd: app.folder })).toBe('true\n'.repeat(7))
})

test('the ES module and the CommonJS form work together in one process', () => {
  const program = `
    import { open, GiveUp, defineHandlers } from 'millrace'
    import { createRequire } from 'node:module'
    const other = createRequire(import.meta.url)('./node_modules/millrace/dist/index.cjs')

    const kind = other.defineJob('charge', { input: other.typed() })
    const handlers = other.defineHandlers().handle(kind, () => { throw new other.GiveUp('no') })
    const mill = await open('memory:', { logger: false })
    const { id } = await mill.enqueue(kind, 1)
    await mill.worker().use(handlers).start()
    const { state, reason } = await mill.jobs.wait(id)
    await mill.close()
    const error = await mill.enqueue(kind, 1).catch((error) => error)
    console.log(state, reason, open !== other.open, error instanceof other.ClosedError)`
  const path = app.write('both.mjs', program)
  expect(run('node', ['--liftoff-only', path])).toBe('dead gave-up true true\n')
})

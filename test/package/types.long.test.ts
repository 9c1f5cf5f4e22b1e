import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { application, type Application, run } from '../support/application.ts'

const modules = fileURLToPath(new URL('../../node_modules', import.meta.url))
let app: Application

beforeAll(() => {
  app = application('flat', ['@opentelemetry/api'])
  symlinkSync(join(modules, '@types'), join(app.folder, 'node_modules', '@types'))
  app.write('package.json', '{ "type": "commonjs" }')
  app.write('main.ts', program)
  app.write('main.mts', program)
})
afterAll(() => app[Symbol.dispose]())

const program = `
  import { defineHandlers, GiveUp, type Mill, MillraceError, open, typed } from 'millrace'
  import { defineJob, MillraceError as SameError } from 'millrace/define'
  import { tracing, type TracingOptions } from 'millrace/otel'

  const double = defineJob('double', { input: typed<number>(), result: typed<number>() })
  class Rejected extends GiveUp {}
  const handlers = defineHandlers().handle(double, (n) => {
    if (n < 0) throw new Rejected('must not be negative')
    return n * 2
  })

  export async function main(): Promise<void> {
    const options: TracingOptions = { parent: true }
    const mill: Mill = await open('memory:', { tracing: tracing(options) })
    const { id } = await mill.enqueue(double, 21)
    // @ts-expect-error a string is not a number
    await mill.enqueue(double, '21')
    await mill.worker().use(handlers).start()
    const job = await mill.jobs.wait(double, id)
    if (job.state === 'completed') job.result.toFixed()
    await mill.close().catch((error: unknown) => {
      if (error instanceof MillraceError || error instanceof SameError) error.code.trim()
    })
  }
`

// `main.ts` is CommonJS, `main.mts` an ES module.
test.each([
  ['node16', 'node16'],
  ['node18', 'node16'],
  ['nodenext', 'nodenext'],
  ['commonjs', 'bundler'],
  ['preserve', 'bundler'],
])('a project of module %s compiles against the package', (module, resolution) => {
  const settings = ['--module', module, '--moduleResolution', resolution, ...STRICT]
  const args = [join(modules, 'typescript', 'bin', 'tsc'), ...settings, 'main.ts', 'main.mts']
  expect(run('node', args, { cwd: app.folder })).toBe('')
})

const STRICT =
  '--noEmit --strict --exactOptionalPropertyTypes --skipLibCheck false --target es2022 --types node'.split(
    ' ',
  )

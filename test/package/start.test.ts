import { readdirSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { run } from '../support/application.ts'
import { millraceProcess, moduleFolder } from '../support/command-line.ts'

const dist = new URL('../../dist/', import.meta.url)

test('the import searches few of the hundreds of statements for parameters, and does not load zlib', () => {
  const program = `
    let searches = 0
    const { matchAll } = String.prototype
    String.prototype.matchAll = function (pattern) {
      if (this.includes('millrace.')) searches += 1
      return matchAll.call(this, pattern)
    }
    const hasZlib = () => process.moduleLoadList.includes('NativeModule zlib')
    const hadZlib = hasZlib()
    await import(${JSON.stringify(new URL('index.js', dist).href)})
    console.log(JSON.stringify({ searches, loadsZlib: hasZlib() && !hadZlib }))`
  const printed = run(process.execPath, ['--input-type=module', '--eval', program])
  const { searches, loadsZlib }: { searches: number; loadsZlib: boolean } = JSON.parse(printed)
  expect(searches).toBeLessThan(20)
  expect(loadsZlib).toBe(false)
})

test('the command stores its modules in the compile cache, and does not load http', async () => {
  await using folder = await moduleFolder({
    'report.mjs': `process.on('exit', () => console.error(process.moduleLoadList.join('\\n')))`,
  })
  const env = {
    TMPDIR: folder.path('.'),
    NODE_OPTIONS: `--import=${pathToFileURL(folder.path('report.mjs')).href}`,
  }
  const { code, err } = await millraceProcess(['--version'], { env })
  expect(code).toBe(0)
  expect(err.split('\n')).toContain('NativeModule fs')
  expect(err.split('\n')).not.toContain('NativeModule http')
  const cache = readdirSync(folder.path('node-compile-cache'), { recursive: true })
  expect(cache.length).toBeGreaterThan(10)
})

test('only the ES modules have source maps', () => {
  const files = readdirSync(dist, { recursive: true, encoding: 'utf8' })
  expect(files).toContain('index.cjs')
  expect(files.filter((name) => name.endsWith('.cjs.map'))).toEqual([])
  expect(files.filter((name) => name.endsWith('.js.map'))).not.toEqual([])
})

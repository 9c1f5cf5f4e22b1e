// @module-tag slow
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { freshDatabase } from '../support/database.ts'
import { until } from '../support/until.ts'

const root = fileURLToPath(new URL('../../', import.meta.url))
const page = readFileSync(join(root, 'docs/guide/getting-started.md'), 'utf8')

test('the application of Getting started compiles with its tsconfig.json, and its worker runs the job', async () => {
  await using database = await freshDatabase()
  const cwd = writeApplication()
  const options = { cwd, env: { ...process.env, DATABASE_URL: database.url } }
  const node = (script: string, ...args: readonly string[]) =>
    spawnSync(process.execPath, [join(root, script), ...args], { ...options, encoding: 'utf8' })

  expect(node('node_modules/typescript/bin/tsc').stdout).toBe('')
  expect(node('dist/cli/main.js', 'migrate', 'up').status).toBe(0)

  const worker = spawn(process.execPath, ['worker.ts'], options)
  const closed = once(worker, 'close')
  onTestFinished(() => void worker.kill('SIGKILL'))
  let output = ''
  for (const stream of [worker.stdout, worker.stderr])
    stream.on('data', (chunk: Buffer) => (output += chunk.toString()))

  expect(spawnSync(process.execPath, ['signup.ts'], options).status).toBe(0)
  await until(() => output.endsWith('\n'))
  worker.kill('SIGTERM')

  expect(await closed).toEqual([0, null])
  expect(page).toContain(`The worker prints:\n\n\`\`\`text\n${output}\`\`\``)
})

/** Writes the page's tsconfig.json and its `ts file` blocks, whose first line is the file name. */
function writeApplication(): string {
  // Inside the package, so that the files find `millrace` by its name.
  mkdirSync(join(root, 'build'), { recursive: true })
  const folder = mkdtempSync(join(root, 'build', 'getting-started-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [, config = ''] = /^```json\n([^]*?)^```/m.exec(page) ?? []
  writeFileSync(join(folder, 'tsconfig.json'), config)
  for (const [, name = '', code = ''] of page.matchAll(/^```ts file\n\/\/ (\S+)\n([^]*?)^```/gm))
    writeFileSync(join(folder, name), code)
  return folder
}

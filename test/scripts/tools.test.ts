// @module-tag slow
import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { moduleFolder } from '../support/command-line.ts'

test('on Windows npx gets a path unchanged, without a shell', async () => {
  const path = String.raw`C:\Users\Ada L\R&D\%TEMP%`
  await using folder = await moduleFolder({
    'npx-cli.js': 'process.stdout.write(JSON.stringify(process.argv.slice(2)))',
    'main.mjs': `import { run } from '../../scripts/tools.mjs'
      Object.defineProperty(process, 'platform', { value: 'win32' })
      run('npx', process.argv.slice(2))`,
  })
  const env = { npm_execpath: folder.path('npm-cli.js') }
  const out = execFileSync(process.execPath, [folder.path('main.mjs'), path], { env })

  expect(JSON.parse(out.toString())).toEqual([path])
})

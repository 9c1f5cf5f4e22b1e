// `node scripts/api.mjs [--check] [folder]` writes the public types of a built package to its api.txt.
// With --check it writes nothing, and fails if that file is out of date.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { createApiSnapshot } from './api-snapshot.mjs'
import { packageFolder } from './tools.mjs'

const { values, positionals } = parseArgs({
  options: { check: { type: 'boolean' } },
  allowPositionals: true,
})
const [folder = packageFolder] = positionals
const path = join(folder, 'api.txt')
const snapshot = await createApiSnapshot(folder)

if (values.check !== true) writeFileSync(path, snapshot)
else if (!existsSync(path) || readFileSync(path, 'utf8').replaceAll('\r\n', '\n') !== snapshot) {
  // Without git, only the message is printed.
  const diff = spawnSync('git', ['diff', '--no-index', '--', path, '-'], { input: snapshot })
  process.stderr.write(diff.stdout ?? '')
  process.stderr.write(
    'The public types differ from api.txt. If that is intended, run `npm run api` and commit the file.\n',
  )
  process.exitCode = 1
}

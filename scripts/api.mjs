// `node scripts/api.mjs [--check] [folder]` writes the public types of a built package to its api.txt.
// With --check it writes nothing, and fails if that file is out of date.
// With --comments it writes nothing, and fails if a part of the API has no doc comment.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { findUndocumented } from './api-comments.mjs'
import { createApiSnapshot } from './api-snapshot.mjs'
import { packageFolder } from './tools.mjs'

const { values, positionals } = parseArgs({
  options: { check: { type: 'boolean' }, comments: { type: 'boolean' } },
  allowPositionals: true,
})
const [folder = packageFolder] = positionals
const path = join(folder, 'api.txt')

if (values.comments === true) checkComments()
else if (values.check === true) checkSnapshot(await createApiSnapshot(folder))
else writeFileSync(path, await createApiSnapshot(folder))

function checkComments() {
  for (const name of findUndocumented(folder)) {
    process.stderr.write(`${name} has no doc comment\n`)
    process.exitCode = 1
  }
}

/** @param {string} snapshot */
function checkSnapshot(snapshot) {
  if (existsSync(path) && readFileSync(path, 'utf8').replaceAll('\r\n', '\n') === snapshot) return
  // Without git, only the message is printed.
  const diff = spawnSync('git', ['diff', '--no-index', '--', path, '-'], { input: snapshot })
  process.stderr.write(diff.stdout ?? '')
  process.stderr.write(
    'The public types differ from api.txt. If that is intended, run `npm run api` and commit the file.\n',
  )
  process.exitCode = 1
}

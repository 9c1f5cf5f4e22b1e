// Builds dist: a few bundles for `import`, a few for `require`, and one declaration file per
// module. It builds in a temporary folder and replaces dist at the end, so a failed build changes
// nothing and no stale file is left.
import { chmodSync, copyFileSync, renameSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { buildPage } from './build-page.mjs'
import { bundleCode } from './bundle-code.mjs'
import { packNewDatabase } from './new-database.mjs'
import { keepPublicTypes } from './public-types.mjs'
import { packageFolder, tryRun } from './tools.mjs'

const LICENSES = 'THIRD-PARTY-LICENSES.md'
const dist = join(packageFolder, 'dist')
const next = join(packageFolder, `dist-${process.pid}`)

try {
  const tsc = fileURLToPath(new URL('bin/tsc', import.meta.resolve('typescript/package.json')))
  process.exitCode = tryRun(process.execPath, [tsc, '-p', 'tsconfig.build.json', '--outDir', next])
  if (process.exitCode === 0) await finish()
} finally {
  await rm(next, { recursive: true, force: true })
}

async function finish() {
  const entryPoints = [
    'index',
    'define',
    'dashboard/index',
    'testing/index',
    'otel/index',
    'nestjs/index',
    'metrics/index',
  ]
  keepPublicTypes(next, entryPoints)
  await buildPage()
  await bundleCode(next, entryPoints)
  copyFileSync(join(packageFolder, 'build', 'page', LICENSES), join(next, 'dashboard', LICENSES))
  chmodSync(join(next, 'cli', 'main.js'), 0o755)
  await packNewDatabase(next, dist)
  await rm(dist, { recursive: true, force: true })
  renameSync(next, dist)
}

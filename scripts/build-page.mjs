// The page of the dashboard. `node scripts/build-page.mjs` builds it alone, within a second, and
// puts it into the existing dist: start `npx millrace dashboard` again to see it.
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'vite'
import { packedCode } from './packed-modules.mjs'
import { packageFolder } from './tools.mjs'

/** Writes the files of the page to `build/page`, where src/dashboard/packed-page.ts reads them. */
export async function buildPage() {
  const configFile = join(packageFolder, 'src', 'dashboard', 'web', 'vite.config.ts')
  await build({ configFile, logLevel: 'warn' })
}

if (process.argv[1] === import.meta.filename) {
  await buildPage()
  const code = await packedCode(join(packageFolder, 'src', 'dashboard', 'packed-page.ts'))
  const packed = join(packageFolder, 'dist', 'parts', 'packed-page.js')
  if (!existsSync(packed)) throw new Error('dist does not exist. Run: npm run build')
  writeFileSync(packed, code)
}

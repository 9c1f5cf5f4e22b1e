// npm runs this after `npm ci` in a clone, before `npm pack`, and when Millrace is a git
// dependency, which has no dist yet. Without the development dependencies (`npm ci --omit=dev`) it
// builds nothing, and packing fails.
import { createRequire } from 'node:module'

const { resolve } = createRequire(import.meta.url)
const missing = ['typescript', 'esbuild', 'vite'].filter((name) => !isInstalled(name))
const isPacking = ['pack', 'publish'].includes(process.env['npm_command'] ?? '')

if (missing.length === 0) await import('./build.mjs')
else {
  process.stderr.write(
    `dist was not built: ${missing.join(', ')} not installed. Run: npm ci --include=dev\n`,
  )
  process.exitCode = isPacking ? 1 : 0
}

/** @param {string} name */
function isInstalled(name) {
  try {
    return resolve(`${name}/package.json`) !== ''
  } catch {
    return false
  }
}

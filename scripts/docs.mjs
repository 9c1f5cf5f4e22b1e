// `npm run docs`: installs the tools of the site if they are missing or outdated, builds the package
// if dist is missing or older than src, and runs site/main.mjs with the same arguments.
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { packageFolder, run } from './tools.mjs'

if (modified('site/node_modules/.package-lock.json') < modified('site/package-lock.json')) {
  run('npm', ['ci', '--include=dev', '--ignore-scripts', '--no-audit', '--no-fund'], {
    cwd: join(packageFolder, 'site'),
  })
}

const built = modified('dist/index.d.ts')
const sources = readdirSync(join(packageFolder, 'src'), { recursive: true, encoding: 'utf8' })
if (sources.some((name) => modified(join('src', name)) > built)) {
  run(process.execPath, ['scripts/build.mjs'])
}

run(process.execPath, ['site/main.mjs', ...process.argv.slice(2)])

/**
 * The modification time of a file, or 0 if it does not exist.
 *
 * @param {string} path
 */
function modified(path) {
  return statSync(join(packageFolder, path), { throwIfNoEntry: false })?.mtimeMs ?? 0
}

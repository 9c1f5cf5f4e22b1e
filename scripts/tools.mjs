// What the scripts share: where the package is, and how they start a program.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** The folder that holds package.json. */
export const packageFolder = fileURLToPath(new URL('..', import.meta.url))

/**
 * Runs a program with inherited stdio. If it fails, exits with its code.
 *
 * @param {string} command
 * @param {readonly string[]} args
 * @param {{ cwd?: string, env?: NodeJS.ProcessEnv }} [options]
 */
export function run(command, args, options = {}) {
  const code = tryRun(command, args, options)
  if (code !== 0) process.exit(code)
}

/**
 * Runs a program with inherited stdio and returns its exit code.
 *
 * @param {string} command
 * @param {readonly string[]} args
 * @param {{ cwd?: string, env?: NodeJS.ProcessEnv }} [options]
 * @returns {number}
 */
export function tryRun(command, args, options = {}) {
  const result = spawnSync(...withoutShell(command, args), {
    cwd: options.cwd ?? packageFolder,
    env: options.env ?? process.env,
    stdio: 'inherit',
  })
  if (result.error !== undefined) throw result.error
  return result.status ?? 1
}

/**
 * The program and arguments for `spawn`. On Windows npm and npx are batch files, which need a shell,
 * and a shell splits paths at spaces and `&`. So Node runs their scripts directly.
 *
 * @param {string} command
 * @param {readonly string[]} args
 * @returns {[string, readonly string[]]}
 */
export function withoutShell(command, args) {
  if (process.platform !== 'win32' || !['npm', 'npx'].includes(command)) return [command, args]
  const { npm_execpath: npm, PATH = '' } = process.env
  const installed = [dirname(process.execPath), ...PATH.split(delimiter)].map((folder) =>
    join(folder, 'node_modules', 'npm', 'bin'),
  )
  const script = [...(npm === undefined ? [] : [dirname(npm)]), ...installed]
    .map((folder) => join(folder, `${command}-cli.js`))
    .find((path) => existsSync(path))
  if (script === undefined) throw new Error(`${command} was not found. Start this with npm run.`)
  return [process.execPath, [script, ...args]]
}

import { execFile } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { pack } from '../support/application.ts'
import { startProcess } from './processes.ts'
import type { Started } from './processes.ts'

/** A copy of an example that has a package.json, outside of the repository. */
export interface Project extends Disposable {
  readonly folder: string
  /** Installs its own packages, and Millrace as it was built last. */
  install(): Promise<void>
  edit(file: string, change: (text: string) => string): void
  /** Runs one of its scripts without a database. Rejects with the output if it fails. */
  run(script: string): Promise<void>
  start(script: string, database: string, args?: string): Started
}

const BUILD_ARTIFACTS = new Set(['node_modules', 'dist', '.next', 'data'])

export function createProject(
  name: string,
  { isLocked = false }: { readonly isLocked?: boolean } = {},
): Project {
  const clone = mkdtempSync(join(tmpdir(), 'millrace-example-'))
  const folder = join(clone, 'examples', name)
  cpSync(join('examples', name), folder, {
    recursive: true,
    filter: (path) =>
      !BUILD_ARTIFACTS.has(basename(path)) && (isLocked || basename(path) !== 'package-lock.json'),
  })
  const read = (file: string): string => readFileSync(join(folder, file), 'utf8')

  async function npm(...args: readonly string[]): Promise<void> {
    const env = {
      ...process.env,
      NODE_ENV: undefined,
      DATABASE_URL: undefined,
      NEXT_TELEMETRY_DISABLED: '1',
    }
    await promisify(execFile)('npm', args, { cwd: folder, env }).catch(
      (cause: Error & { stdout: string }) => {
        throw new Error(`${cause.message}\n${cause.stdout}`, { cause })
      },
    )
  }

  return {
    folder,
    async install() {
      pack(clone)
      await npm(isLocked ? 'ci' : 'install', '--no-audit', '--no-fund')
    },
    edit: (file, change) => writeFileSync(join(folder, file), change(read(file))),
    run: (script) => npm('run', script),
    start(script, database, args = '') {
      const { scripts }: { scripts: Record<string, string> } = JSON.parse(read('package.json'))
      return startProcess(`${scripts[script]} ${args}`, database, folder)
    },
    [Symbol.dispose]: () => rmSync(clone, { recursive: true, force: true, maxRetries: 5 }),
  }
}

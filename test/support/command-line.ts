import { spawn } from 'node:child_process'
import type { ChildProcessWithoutNullStreams } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { runInProcess } from './in-process.ts'
import type { ProgramResult } from './in-process.ts'

export interface CommandOptions {
  /** Added to a minimal environment, because the test's own DATABASE_URL must not reach the command. */
  readonly env?: Readonly<Record<string, string>> | undefined
  /** For `millrace`. Off by default, because a `.env` in the clone may name a real database. */
  readonly readsEnvFile?: boolean | undefined
  readonly input?: string | Uint8Array | undefined
}

const packageFolder = fileURLToPath(new URL('../../', import.meta.url))
const main = join(packageFolder, 'dist', 'cli', 'main.js')

/**
 * Runs the built command (`npm test` builds first) in this process, one at a time. Tests of
 * signals, crashes or colours need `millraceProcess` or `startMillrace`.
 */
export function millrace(
  args: readonly string[],
  { env = {}, input, readsEnvFile }: CommandOptions = {},
): Promise<ProgramResult> {
  assertBuilt()
  return runInProcess(pathToFileURL(main), { args, env: environment(env, readsEnvFile), input })
}

/** As `millrace`, in a process of its own, as a shell would run it. */
export async function millraceProcess(
  args: readonly string[],
  options: CommandOptions = {},
): Promise<ProgramResult> {
  const child = startMillrace(args, options)
  child.stdin.on('error', () => undefined)
  child.stdin.end(options.input ?? '')
  const ended = new Promise<number | null>((resolve) => child.on('close', resolve))
  const [out, err, code] = await Promise.all([text(child.stdout), text(child.stderr), ended])
  return { code, out, err }
}

/** Starts the built command and returns its process. The test ends it. */
export function startMillrace(
  args: readonly string[],
  { env = {} }: CommandOptions = {},
): ChildProcessWithoutNullStreams {
  assertBuilt()
  return spawn(process.execPath, [main, ...args], { cwd: packageFolder, env: environment(env) })
}

function assertBuilt(): void {
  if (!existsSync(main)) throw new Error(`${main} does not exist. Run: npm run build`)
}

function environment(
  env: Readonly<Record<string, string>>,
  readsEnvFile = false,
): Record<string, string> {
  return { PATH: process.env['PATH'] ?? '', ...(readsEnvFile ? {} : { DATABASE_URL: '' }), ...env }
}

export interface ModuleFolder extends AsyncDisposable {
  /** The absolute path of a file that was written. */
  path(name: string): string
}

/** A folder inside the package, so that its modules import `millrace` as an application does. */
export async function moduleFolder(files: Readonly<Record<string, string>>): Promise<ModuleFolder> {
  const build = join(packageFolder, 'build')
  await mkdir(build, { recursive: true })
  const folder = await mkdtemp(join(build, 'test-'))
  for (const [name, source] of Object.entries(files)) await writeFile(join(folder, name), source)
  return {
    path: (name) => join(folder, name),
    [Symbol.asyncDispose]: () => rm(folder, { recursive: true }),
  }
}

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { buildSync } from 'esbuild'

export interface Fixture {
  /** An empty database on a server. */
  readonly url: string
  /** An empty folder inside the package, where `millrace` resolves to the build. */
  readonly folder: string
}

export type CommandLine = readonly [program: string, ...args: string[]]

const TIMEOUT_MS = 300_000

/** Returns the output, or throws with it. It goes through a file, because Node under Wine cannot use our pipes. */
export function execute(folder: string, [program, ...args]: CommandLine): string {
  const path = join(folder, 'output.log')
  const log = openSync(path, 'w')
  const { status, error } = spawnSync(program, args, {
    cwd: folder,
    stdio: ['ignore', log, log],
    timeout: TIMEOUT_MS,
    killSignal: 'SIGKILL',
  })
  closeSync(log)
  const output = readFileSync(path, 'utf8')
  assert.equal(status, 0, `${program} ${args.join(' ')}: ${error?.message ?? status}\n${output}`)
  return output
}

/** Runs program.mjs on the server and on an embedded database. */
export function checkProgram(
  { url, folder }: Fixture,
  runtime: CommandLine,
  directory = './José data',
): void {
  buildSync({
    entryPoints: ['test/platforms/program.mjs'],
    outfile: join(folder, 'program.mjs'),
    bundle: true,
    external: ['millrace'],
    format: 'esm',
    platform: 'node',
    target: 'esnext',
  })
  const output = execute(folder, [...runtime, 'program.mjs', url, directory])
  process.stdout.write(output)
  assert.ok(output.includes(`passed on ${directory}`), 'the program ended early')
}

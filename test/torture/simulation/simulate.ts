import { fork } from 'node:child_process'
import { chmodSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { memoryFolder } from '../../support/memory-folder.ts'
import { startServer } from '../../support/postgres-server.ts'
import { runSql } from '../../support/sql.ts'
import { bundleProgram } from '../bundle-program.ts'
import { catalogueSql } from './catalogue.ts'
import type { Host } from './scheduler.ts'
import { TIMEOUT_SETTINGS } from './timeouts.ts'

/** What a simulated program gets. It may use timers, `pg` and synchronous calls, but no other I/O. */
export interface Simulation {
  /** Of an empty database. */
  readonly url: string
  /** For temporary files. */
  readonly directory: string
  createHost(): Host
  /** Evaluates the program and Millrace again, so that a host has its own module state. */
  load<Exports>(): Exports
}

export interface SimulationSettings extends Pick<Simulation, 'url' | 'directory'> {
  readonly bundle: string
  readonly clockPath: string
  readonly seed: number
  readonly input: unknown
}

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))

const SERVER_SETTINGS = {
  ...TIMEOUT_SETTINGS,
  max_connections: '300',
  // Background work would change plans and the positions of rows.
  autovacuum: 'off',
  bgwriter_lru_maxpages: '0',
  checkpoint_timeout: '1d',
  max_parallel_workers_per_gather: '0',
  // On tables this small, planning would take nearly half of the server's time.
  plan_cache_mode: 'force_generic_plan',
}

/**
 * Calls the `main` function of a program in virtual time, and returns its result. That depends only
 * on the code, the seed and the input.
 */
export async function simulate<Result>(
  program: string,
  seed: number,
  input: unknown,
): Promise<Result> {
  // Databases of one server would share transaction ids and the notification queue.
  await using server = await startServer({ settings: SERVER_SETTINGS, parent: memoryFolder() })
  const { directory } = server
  const clockPath = join(directory, 'clock')
  writeFileSync(clockPath, '')
  // The server may have another account.
  chmodSync(clockPath, 0o644)
  await runSql(server.url(), catalogueSql(clockPath))
  const bundle = bundleWithPackage(program)
  try {
    return await runProcess({ bundle, url: server.url(), directory, clockPath, seed, input })
  } finally {
    // A fast shutdown would wait for parked backends.
    await server.stop('immediate')
  }
}

/** One file, because a dynamic import would take real time. */
function bundleWithPackage(program: string): string {
  return bundleProgram(ROOT, program, {
    format: 'cjs',
    alias: { millrace: join(ROOT, 'dist', 'index.js') },
    external: ['#*'],
    supported: { 'dynamic-import': false },
    define: { 'import.meta.url': JSON.stringify(import.meta.url) },
    // As in the modules that it was made from.
    banner: { js: '"use strict";' },
    logLevel: 'error',
  })
}

function runProcess<Result>(settings: SimulationSettings): Promise<Result> {
  const path = bundleProgram(ROOT, 'simulation/simulation-process.ts')
  const child = fork(path, { serialization: 'advanced', execArgv: [] })
  child.send(settings)
  return new Promise((resolve, reject) => {
    child.once('message', ({ result }: { result: Result }) => {
      child.disconnect()
      resolve(result)
    })
    child.once('error', reject)
    child.once('exit', (code, signal) => {
      reject(new Error(`the simulation ended with ${code ?? signal}`))
    })
  })
}

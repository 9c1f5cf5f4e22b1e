import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from 'millrace'
import { startServer } from '../support/postgres-server.ts'
import { checkAllFeatures } from './features/all.ts'
import type { Environment } from './environment.ts'
import { serverEnvironment } from './server-environment.ts'

/** Runs all features of the built package in this version of Node, without a test runner: on a server and embedded. */
async function main(): Promise<void> {
  await using server = await startServer()
  await timed('PostgreSQL', serverEnvironment({ url: server.url(), migrate: 'auto' }))
  const directory = mkdtempSync(join(tmpdir(), 'millrace-environment-'))
  try {
    await timed('PGlite', inDirectory(join(directory, 'data')))
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

function inDirectory(directory: string): Environment {
  return {
    open: () => open(`file:${directory}`, { logger: false }),
    table: (name) => `millrace."${name}"`,
    query: null,
    hasNotifications: true,
    transaction: null,
  }
}

async function timed(what: string, environment: Environment): Promise<void> {
  const startedAt = performance.now()
  await checkAllFeatures(environment)
  const ms = Math.round(performance.now() - startedAt)
  process.stdout.write(
    `node ${process.versions.node}: every feature works on ${what} in ${ms} ms\n`,
  )
}

await main()

import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { install } from '../compare/install.ts'
import type { WorkflowOptions } from './options.ts'
import type { System } from './parts.ts'

const inPeers = (path: string): string => fileURLToPath(new URL(`peers/${path}`, import.meta.url))

/** The whole environment of a contender. No variable of the caller can direct it to a server or switch on telemetry. */
export const CONTENDER_ENV: NodeJS.ProcessEnv = {
  PATH: process.env['PATH'],
  NODE_ENV: 'production',
  DO_NOT_TRACK: '1',
  OTEL_SDK_DISABLED: 'true',
}

export interface Setup {
  /** Why a system cannot run on this machine. */
  readonly obstacles: ReadonlyMap<System, string>
}

/** Installs and builds what these systems need. */
export function setUp(systems: ReadonlySet<System>, { absurdSql }: WorkflowOptions): Setup {
  if ([...systems].some((system) => system !== 'millrace')) installOnce()
  const obstacles = new Map<System, string>()
  if (absurdSql === null) obstacles.set('absurd', 'its package has no schema, pass --absurd-sql')
  if (spawnSync('redis-server', ['--version']).status !== 0) {
    obstacles.set('bullmq', 'redis-server is not installed')
  }
  if (systems.has('vercel') && !buildVercelApp()) {
    obstacles.set('vercel', 'its build failed, see above')
  }
  return { obstacles }
}

function installOnce(): void {
  const lock = readFileSync(inPeers('package-lock.json'), 'utf8')
  const installed = inPeers('node_modules/.installed-lock.json')
  if (existsSync(installed) && readFileSync(installed, 'utf8') === lock) return
  process.stderr.write('installing the peers\n')
  install(inPeers(''))
  writeFileSync(installed, lock)
}

function buildVercelApp(): boolean {
  const { status } = spawnSync(process.execPath, [inPeers('vercel-build.mjs')], {
    env: CONTENDER_ENV,
    stdio: ['ignore', 'ignore', 'inherit'],
  })
  return status === 0
}

import { execFileSync, spawn } from 'node:child_process'
import { env as defaults } from './env.ts'
import { startPostgres } from './postgres.ts'

const stopped = new Promise((resolve) => {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, resolve)
})
const env = { ...defaults, DATABASE_URL: process.env.DATABASE_URL || (await startPostgres()) }
execFileSync('tsx', ['src/migrate.ts'], { env, stdio: 'inherit' })

// Detached, because tsx kills its program if it gets both the terminal's signal and ours.
const watchers = ['src/web.ts', 'src/worker.ts'].map((file) => {
  const args = ['watch', '--clear-screen=false', file]
  return spawn('tsx', args, { env, detached: true, stdio: ['ignore', 'inherit', 'inherit'] })
})
await stopped
for (const watcher of watchers) watcher.kill()

import { execFileSync, spawn } from 'node:child_process'
import { env as defaults } from './env.ts'
import { startPostgres } from './postgres.ts'

const { promise: stopped, resolve: stop } = Promise.withResolvers()
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, stop)
const env = { ...defaults, DATABASE_URL: process.env.DATABASE_URL || (await startPostgres()) }
execFileSync(process.execPath, ['src/migrate.ts'], { env, stdio: 'inherit' })

const watchers = ['src/web.ts', 'src/worker.ts'].map((file) => {
  const args = ['--watch', '--watch-preserve-output', file]
  return spawn(process.execPath, args, { env, stdio: ['ignore', 'inherit', 'inherit'] })
})
await stopped
for (const watcher of watchers) watcher.kill()

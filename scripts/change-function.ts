// `npm run change-function -- <name>…` copies the current definitions of SQL functions into a new migration.
import { writeFileSync } from 'node:fs'
import { releasedMigrations } from '../src/database/migration-files.ts'
import { functionMigration } from './function-migration.ts'

try {
  const { name, sql } = functionMigration(process.argv.slice(2), await releasedMigrations())
  const path = `src/database/migrations/${name}`
  writeFileSync(path, sql, { flag: 'wx' })
  process.stdout.write(`Edit ${path}, then run: npm run generate\n`)
} catch (error) {
  process.stderr.write(`${String(error)}\n`)
  process.exitCode = 1
}

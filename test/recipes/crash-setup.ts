import { migrations } from '../../src/index.ts'
import { runSql } from '../support/sql.ts'

/** Creates Millrace's tables and the application's. */
export async function migrateApplication(url: string, tables: string): Promise<void> {
  await using millrace = migrations(url)
  await millrace.up()
  await runSql(url, tables)
}

export function asCommonJs(code: string): string {
  return code.replaceAll(/^import (?:\* as )?(.+) from (.+)$/gm, 'const $1 = require($2)')
}

/** Adapts a setup file to Jest with CommonJS, as the guide describes. */
export function asJestSetup(code: string): string {
  return `module.exports = async () => {\n${asCommonJs(code)}}`
}

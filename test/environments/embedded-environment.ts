import { open } from 'millrace'
import type { Database, OpenOptions } from 'millrace'
import { quoted } from '../../src/database/namespace.ts'
import type { RunQuery, Environment } from './environment.ts'

export function embeddedEnvironment(
  database: Database,
  options: OpenOptions = {},
  query: RunQuery | null = null,
): Environment {
  const { schema = 'millrace', prefix = '' } = options
  return {
    open: () => open(database, { logger: false, migrate: 'auto', ...options }),
    table: (name) => `${quoted(schema)}.${quoted(prefix + name)}`,
    query,
    isEmbedded: true,
    hasNotifications: true,
    transaction: null,
  }
}

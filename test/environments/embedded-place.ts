import { open } from 'millrace'
import type { Database, OpenOptions } from 'millrace'
import { quoted } from '../../src/database/namespace.ts'
import type { Look, Place } from './place.ts'

export function embedded(
  database: Database,
  options: OpenOptions = {},
  look: Look | null = null,
): Place {
  const { schema = 'millrace', prefix = '' } = options
  return {
    open: () => open(database, { logger: false, migrate: 'auto', ...options }),
    table: (name) => `${quoted(schema)}.${quoted(prefix + name)}`,
    look,
    hasNotifications: true,
    transaction: null,
  }
}

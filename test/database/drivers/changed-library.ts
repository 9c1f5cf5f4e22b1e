import { onTestFinished } from 'vitest'
import { open, type Logger, type Mill } from '../../../src/index.ts'
import { databaseOfFile, freshSchema } from '../../support/file-database.ts'

export const ENDED = 'its transaction has ended'

/** The object as if its library had renamed these members. Its own methods still see them. */
export function hide<T extends object>(original: T, ...names: readonly PropertyKey[]): T {
  return new Proxy(original, {
    get(target, name) {
      const value: unknown = names.includes(name) ? undefined : Reflect.get(target, name)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
}

interface Log {
  readonly logger: Logger
  readonly warnings: readonly string[]
}

export function createLog(): Log {
  const warnings: string[] = []
  const warn = (_facts: object, message: string): void => void warnings.push(message)
  return { warnings, logger: { warn, error: warn, info() {}, debug() {} } }
}

export async function openLogged(): Promise<Log & { mill: Mill; url: string; schema: string }> {
  const log = createLog()
  const url = await databaseOfFile()
  const schema = await freshSchema()
  const mill = await open(url, { schema, migrate: 'auto', logger: log.logger })
  onTestFinished(() => mill.close())
  return { ...log, mill, url, schema }
}

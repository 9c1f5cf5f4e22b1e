import { isRecord } from '../../core/objects.ts'
import { DatabaseError } from '../../errors.ts'
import { testConnection } from '../../fleet/diagnose-member.ts'
import type { MemberList, ResolvedMember } from '../../fleet/members.ts'
import { checkPartitionCount } from '../../fleet/partitions.ts'

export type Outcome<T> = { readonly member: string } & (
  | { readonly result: T }
  | { readonly error: unknown }
)

interface VisitOptions extends MemberList {
  readonly isSequential?: boolean | undefined
  readonly connect?: typeof testConnection
}

const MEMBERS_PER_DATABASE = 2
// With a database for each tenant, all at once would exceed max_connections.
const DATABASES_PER_SERVER = 4
const EMBEDDED = 'embedded'
const SERVER_NOT_READY = '57P03'
const TOO_MANY_CONNECTIONS = '53300'

/** Calls `visit` for each member, also after a failure. Returns the outcomes in the order of the members, invalid ones last. */
export async function visitMembers<T>(
  { members, invalid, isSequential, connect = testConnection }: VisitOptions,
  visit: (member: ResolvedMember) => Promise<T>,
  onDone?: (outcome: Outcome<T>, count: number) => void,
): Promise<readonly Outcome<T>[]> {
  const outcomes = new Map<ResolvedMember, Outcome<T>>()
  // By server or login. The remaining members there fail without waiting for another timeout.
  const connectionErrors = new Map<string, DatabaseError>()

  async function attempt(member: ResolvedMember): Promise<Outcome<T>> {
    const { server } = locate(member)
    const known = connectionErrors.get(server) ?? connectionErrors.get(member.databaseKey)
    if (known !== undefined) return { member: member.name, error: known }
    let mayBeNode = false
    try {
      if (server !== EMBEDDED) {
        await connect(member)
        // The server has responded. A failed connection to a Citus node says nothing about other members.
        mayBeNode = true
      }
      await checkPartitionCount(member)
      return { member: member.name, result: await visit(member) }
    } catch (error) {
      if (
        !mayBeNode &&
        error instanceof DatabaseError &&
        error.statement === null &&
        error.sqlstate !== TOO_MANY_CONNECTIONS
      ) {
        const isDown = error.retryable && [null, SERVER_NOT_READY].includes(error.sqlstate)
        connectionErrors.set(isDown ? server : member.databaseKey, error)
      }
      return { member: member.name, error }
    }
  }

  await forEach(
    [...Map.groupBy(members, (member) => locate(member).server)],
    Infinity,
    ([server, onServer]) => {
      // An embedded database can be opened only once at a time.
      const isEmbedded = server === EMBEDDED
      const databases = [...Map.groupBy(onServer, (member) => locate(member).database)]
      return forEach(databases, DATABASES_PER_SERVER, ([, inDatabase]) =>
        forEach(
          inDatabase,
          isEmbedded || isSequential === true ? 1 : MEMBERS_PER_DATABASE,
          async (member) => {
            const outcome = await attempt(member)
            outcomes.set(member, outcome)
            onDone?.(outcome, outcomes.size)
          },
        ),
      )
    },
  )
  const skipped = [...invalid].map(([member, error]) => ({ member, error }))
  return [...members.flatMap((member) => outcomes.get(member) ?? []), ...skipped]
}

/** Names the server and the database of a member, without credentials: `db:5432` and `db:5432/app`. */
export function locate({ database }: ResolvedMember): {
  readonly server: string
  readonly database: string
} {
  const pool =
    typeof database === 'string' || 'waitReady' in database
      ? undefined
      : Reflect.get(database, 'options')
  const settings = isRecord(pool) ? pool : {}
  const url = typeof database === 'string' ? database : settings['connectionString']
  const match = typeof url === 'string' ? SERVER_URL.exec(url) : null
  if (match === null && !isRecord(pool)) return { server: EMBEDDED, database: EMBEDDED }
  const [, hosts, path, query] = match ?? []
  const parameters = new URLSearchParams(query)
  const host = parameters.get('host') ?? hosts ?? settings['host']
  const server = [host || 'default host', parameters.get('port') ?? settings['port']]
    .filter(Boolean)
    .join(':')
  return { server, database: [server, path ?? settings['database']].join('/') }
}

// `URL` rejects a list of hosts. A password in the query may contain an @.
const SERVER_URL = /^postgres(?:ql)?:\/\/(?:(?:(?!\?\w+=).)*@)?([^/?]*)\/?([^?]*)(.*)$/is

async function forEach<T>(
  items: readonly T[],
  concurrency: number,
  work: (item: T) => Promise<void>,
): Promise<void> {
  const remaining = items.values()
  await Promise.all(
    items.slice(0, concurrency).map(async () => {
      for (const item of remaining) await work(item)
    }),
  )
}

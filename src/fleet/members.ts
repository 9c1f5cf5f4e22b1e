import { createHash, randomUUID } from 'node:crypto'
import { checkName } from '../core/names.ts'
import { isRecord } from '../core/objects.ts'
import { checkOptions } from '../core/options.ts'
import { afterRealTime } from '../core/time/clock.ts'
import type { Clock } from '../core/time/clock.ts'
import { createEngine, resolveVariable, withListenUrl } from '../database/connect.ts'
import type { Database } from '../database/connect.ts'
import { nameOf } from '../database/drivers/property.ts'
import { createNamespace } from '../database/namespace.ts'
import { InvalidOptionError } from '../errors.ts'
import { OPEN_OPTIONS, openSettings } from '../open-options.ts'
import type { FleetMember, FleetMembers, FleetOptions } from './fleet.ts'
import { partitionsOf } from './partitions.ts'
import type { Partitions } from './partitions.ts'

/** A checked member, with the defaults filled in and `database` read from its variable. */
export interface ResolvedMember extends Readonly<FleetMember> {
  readonly name: string
  readonly schema: string
  readonly prefix: string
  /** Equal for members that share connections. Contains no password. */
  readonly databaseKey: string
  readonly partitions?: Partitions | undefined
}

export interface MemberList {
  readonly members: readonly ResolvedMember[]
  /** The invalid entries of a `members` function. A name with a last valid address is in `members` too. */
  readonly invalid: ReadonlyMap<string, InvalidOptionError>
}

const MEMBERS_TIMEOUT_MS = 10_000
const MEMBER_OPTIONS = ['database', 'schema', 'prefix', 'listenUrl']
const EXAMPLE = "{ acme: { database: { env: 'DATABASE_URL' }, schema: 'acme' } }"

/** Throws `InvalidOptionError`. Does not call `members`. */
export function checkFleetOptions(options: FleetOptions): void {
  if (!isRecord(options))
    throw new InvalidOptionError('openFleet()', typeof options, `pass { members: ${EXAMPLE} }.`)
  const misplaced = MEMBER_OPTIONS.find((option) => option in options)
  if (misplaced !== undefined)
    throw new InvalidOptionError('openFleet()', misplaced, `set it on each member: ${EXAMPLE}.`)
  const shared = OPEN_OPTIONS.filter((option) => !MEMBER_OPTIONS.includes(option))
  checkOptions('openFleet()', options, ['members', ...shared])
  const { members: _members, ...others } = options
  openSettings(others, false)
}

/** Checks the options and returns the members. Connects to nothing. */
export async function resolveMembers(
  options: FleetOptions,
  after: Clock['after'] = afterRealTime,
  lastValid?: (name: string) => ResolvedMember | undefined,
): Promise<MemberList> {
  checkFleetOptions(options)
  const groups = new Map<string, ResolvedMember[]>()
  const invalid = new Map<string, InvalidOptionError>()
  for (const [name, given] of Object.entries(await readMembers(options.members, after))) {
    try {
      const member = resolveMember(checkName('member', name), given)
      const key = keyOf(member.database)
      const group = groups.get(key) ?? []
      const [first] = group
      // A `listenUrl` that is null or an unset variable has the same key as none.
      if (first === undefined || typeof first.listenUrl !== typeof member.listenUrl)
        await checkDatabase(member, options)
      if (first !== undefined && first.databaseKey !== member.databaseKey)
        throw new Error(`it shares a database with "${first.name}". Give both the same listenUrl.`)
      group.push(member)
      groups.set(key, group)
    } catch (thrown) {
      if (!(thrown instanceof Error)) throw thrown
      const error = new InvalidOptionError('members', name, thrown.message)
      if (typeof options.members !== 'function') throw error
      invalid.set(name, error)
    }
  }
  const kept = [...invalid.keys()].flatMap((name) => lastValid?.(name) ?? [])
  const members = [...groups.values(), kept].flat()
  checkAddresses(members)
  return { members, invalid }
}

export function partitionSets({ members }: MemberList): readonly Partitions[] {
  return [...new Set(members.map(({ partitions }) => partitions))].filter(
    (set) => set !== undefined,
  )
}

// It rejects the whole list, because either name may be the one that points at another tenant's data.
function checkAddresses(members: readonly ResolvedMember[]): void {
  const namesByAddress = new Map<string, string>()
  for (const member of members) {
    const address = addressOf(member)
    const other = namesByAddress.get(address)
    const rule = `"${other}" has the same database, schema and prefix. Give each member its own schema.`
    if (other !== undefined) throw new InvalidOptionError('members', member.name, rule)
    namesByAddress.set(address, member.name)
  }
}

async function readMembers(
  members: FleetOptions['members'],
  after: Clock['after'],
): Promise<FleetMembers> {
  let cancel: (() => void) | undefined
  const found =
    typeof members !== 'function'
      ? members
      : await new Promise<FleetMembers>((resolve, reject) => {
          const rule =
            'it did not return within 10 seconds. Check the query or request that it makes.'
          cancel = after(MEMBERS_TIMEOUT_MS, () =>
            reject(new InvalidOptionError('members', members, rule)),
          )
          Promise.resolve(members()).then(resolve, reject)
        }).finally(() => cancel?.())
  // A Map or a promise has no entries, and would remove every member.
  if (isRecord(found) && !(Symbol.iterator in found) && !(found instanceof Promise)) return found
  const rule = `expected an object such as ${EXAMPLE}, or a function that returns one.`
  throw new InvalidOptionError(
    'members',
    typeof found === 'string' ? 'string' : nameOf(found),
    rule,
  )
}

function resolveMember(name: string, given: FleetMember): ResolvedMember {
  if (given?.database === undefined) throw new Error(`it has no database. Write ${EXAMPLE}.`)
  checkOptions('a member', given, MEMBER_OPTIONS)
  for (const option of ['schema', 'prefix'] as const)
    if (given[option] !== undefined && typeof given[option] !== 'string')
      throw new InvalidOptionError(option, given[option], 'expected a string.')
  const { schema, prefix } = createNamespace(given.schema, given.prefix)
  const database = resolveVariable(given.database)
  if (database !== given.database) checkOptions('database', given.database, ['env'])
  const { listenUrl } = given
  // An embedded database ignores `listenUrl`, so its variable may be unset.
  const listener =
    isRecord(listenUrl) && 'env' in listenUrl ? process.env[String(listenUrl.env)] : listenUrl
  const databaseKey = `${keyOf(database)} ${keyOf(listener ?? '')}`
  return { name, database, schema, prefix, listenUrl, databaseKey, partitions: partitionsOf(given) }
}

async function checkDatabase(
  { database, listenUrl }: FleetMember,
  { wake }: FleetOptions,
): Promise<void> {
  openSettings({ wake, listenUrl }, false)
  await withListenUrl(await createEngine(database), listenUrl).close()
}

// The user and the parameters count, because some poolers choose the server by them.
export function addressOf({ database, schema, prefix }: ResolvedMember): string {
  const server =
    typeof database === 'string' && URL.canParse(database)
      ? normalizeUrl(database)
      : keyOf(database)
  return JSON.stringify([server, schema, prefix])
}

function normalizeUrl(url: string): string {
  const { username, hostname, port, pathname, search } = new URL(url)
  return `${username}@${hostname}:${port || 5432}${pathname}${search}`
}

const objectKeys = new WeakMap<object, string>()

function keyOf(database: Database): string {
  if (typeof database === 'string') return createHash('sha256').update(database).digest('hex')
  const key = objectKeys.get(database) ?? randomUUID()
  objectKeys.set(Object(database), key)
  return key
}

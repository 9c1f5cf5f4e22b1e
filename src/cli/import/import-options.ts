import { readFile } from 'node:fs/promises'
import { text as readText } from 'node:stream/consumers'
import { messageOf } from '../../core/error-message.ts'
import { InvalidOptionError } from '../../errors.ts'
import type { ImportOptions } from '../../importer/options.ts'
import type { Feature } from '../../importer/source.ts'
import { requireExistingDatabase } from '../input/config.ts'
import type { Config } from '../input/config.ts'
import { decodeText } from '../input/standard-input.ts'
import { countOption, priorityOption } from '../input/values.ts'
import { importModule } from '../input/work-module.ts'

export type SourceName = ImportOptions['source']

export interface ImportFlags {
  readonly source: SourceName
  readonly module: string | undefined
  readonly dryRun?: boolean
  readonly fromSchema?: string
  readonly redis?: string
  readonly fromPrefix?: string
  readonly only?: readonly string[]
  readonly kind?: readonly string[]
  readonly priority?: readonly string[]
  readonly ignore?: readonly string[]
  readonly schedules: boolean
  readonly crontab?: string
  readonly timezone?: string
  readonly maxPayload: string
}

/** Every command loads this file, so it leaves the crontab, the URL of Redis and the module's exports to the importer. */
export interface ImportRequest extends Omit<ImportOptions, 'crontab' | 'kinds' | 'redis'> {
  readonly redis: string | undefined
  readonly crontab: string
  readonly module: { readonly path: string; readonly exported: object } | undefined
}

/** Reads the command line, the crontab and the module. Throws `InvalidOptionError`. */
export async function importOptions(flags: ImportFlags, config: Config): Promise<ImportRequest> {
  const { source, module, crontab, timezone } = flags
  if (crontab !== undefined && source !== 'graphile-worker') {
    throw new InvalidOptionError('--crontab', crontab, 'it is for graphile-worker. Leave it out.')
  }
  if (timezone !== undefined && !REDIS_SOURCES.has(source)) {
    throw new InvalidOptionError('--timezone', timezone, 'it is for bullmq and bull. Leave it out.')
  }
  checkRedisFlags(flags)
  return {
    source,
    redis: flags.redis,
    database: requireExistingDatabase(config),
    schema: config.schema,
    prefix: config.prefix,
    fromSchema:
      flags.redis === undefined && source !== 'bull'
        ? (flags.fromSchema ?? DEFAULT_SCHEMAS[source])
        : (flags.fromPrefix ?? 'bull'),
    isDryRun: flags.dryRun === true,
    movesSchedules: flags.schedules,
    only: flags.only ?? [],
    renamed: parsePairs('--kind', flags.kind, 'send_mail=send-mail'),
    priorities: parsePriorities(flags.priority),
    ignored: (flags.ignore ?? []).flatMap((each) => each.split(',')).map(parseFeature),
    maxPayload: countOption('--max-payload', flags.maxPayload, 1),
    timezone,
    crontab: crontab === undefined ? '' : await readCrontab(crontab),
    module:
      module === undefined
        ? undefined
        : { path: module, exported: await importModule(module, 'import') },
  }
}

const REDIS_SOURCES = new Set<SourceName>(['bullmq', 'bull'])

// A URL is not shown, because it may have a password.
function checkRedisFlags({ source, module, redis, fromSchema, fromPrefix }: ImportFlags): void {
  if (module !== undefined && /^rediss?:/i.test(module))
    throw new InvalidOptionError('module', '***', 'it is a URL of Redis. Write --redis before it.')
  if (redis !== undefined && !REDIS_SOURCES.has(source))
    throw new InvalidOptionError('--redis', '***', 'it is for bullmq and bull. Leave it out.')
  if (redis === undefined && source === 'bull')
    throw new InvalidOptionError(
      'source',
      source,
      'Bull keeps its jobs in Redis. Pass --redis redis://host:6379',
    )
  if (redis !== undefined && fromSchema !== undefined)
    throw new InvalidOptionError(
      '--from-schema',
      fromSchema,
      'Redis has no schemas. For the option prefix of the old queues, use --from-prefix.',
    )
  if (redis === undefined && fromPrefix !== undefined)
    throw new InvalidOptionError(
      '--from-prefix',
      fromPrefix,
      'it is for BullMQ on Redis. Pass --redis too.',
    )
}

const DEFAULT_SCHEMAS = {
  'pg-boss': 'pgboss',
  'graphile-worker': 'graphile_worker',
  bullmq: 'bullmq',
}
const FEATURES: readonly Feature[] = [
  'order',
  'pause',
  'limits',
  'flags',
  'dead-letters',
  'held',
  'attempts',
  'retention',
  'priority',
]

function parseFeature(text: string): Feature {
  const feature = FEATURES.find((each) => each === text.trim())
  if (feature !== undefined) return feature
  throw new InvalidOptionError('--ignore', text, `expected one of ${FEATURES.join(', ')}.`)
}

function parsePairs(
  option: string,
  values: readonly string[] | undefined,
  example: string,
): ReadonlyMap<string, string> {
  const pairs = new Map<string, string>()
  for (const text of values ?? []) {
    const [, old, value] = /^(.+)=([^=]+)$/s.exec(text) ?? []
    if (old === undefined || value === undefined) {
      throw new InvalidOptionError(option, text, `write old=new, like ${option} ${example}`)
    }
    if (pairs.has(old))
      throw new InvalidOptionError(option, text, `${old} appears twice. Remove one.`)
    pairs.set(old, value)
  }
  return pairs
}

function parsePriorities(values: readonly string[] | undefined): ImportOptions['priorities'] {
  return new Map(
    [...parsePairs('--priority', values, '100=high')].map(([old, value]) => {
      if (/^-?\d+$/.test(old)) return [Number(old), priorityOption('--priority', value)]
      throw new InvalidOptionError('--priority', old, 'the old priority must be an integer.')
    }),
  )
}

async function readCrontab(path: string): Promise<string> {
  const bytes = await readFile(path).catch((cause: unknown) => {
    const why = messageOf(cause)
    const text = `it cannot be read (${why}). Pass the path of the file, like ./crontab`
    throw new InvalidOptionError('--crontab', path, { text, cause })
  })
  return readText(decodeText([bytes], { option: '--crontab', path }))
}

import { readFile } from 'node:fs/promises'
import { InvalidOptionError } from '../../errors.ts'
import type { ImportOptions } from '../../importer/options.ts'
import type { Feature } from '../../importer/source.ts'
import { requireExistingDatabase } from '../input/config.ts'
import type { Config } from '../input/config.ts'
import { decoded } from '../input/standard-input.ts'
import { countOption, priorityOption } from '../input/values.ts'
import { importModule } from '../input/work-module.ts'

export type SourceName = ImportOptions['source']

export interface ImportFlags {
  readonly source: SourceName
  readonly module: string | undefined
  readonly dryRun?: boolean
  readonly fromSchema?: string
  readonly only?: readonly string[]
  readonly kind?: readonly string[]
  readonly priority?: readonly string[]
  readonly ignore?: readonly string[]
  readonly schedules: boolean
  readonly crontab?: string
  readonly timezone?: string
  readonly maxPayload: string
}

/** Every command loads this file, so it leaves the crontab and the module's exports to the importer. */
export interface ImportRequest extends Omit<ImportOptions, 'crontab' | 'kinds'> {
  readonly crontab: string
  readonly module: { readonly path: string; readonly exported: object } | undefined
}

/** Reads the command line, the crontab and the module. Throws `InvalidOptionError`. */
export async function importOptions(given: ImportFlags, config: Config): Promise<ImportRequest> {
  const { source, module, crontab, timezone } = given
  if (crontab !== undefined && source !== 'graphile-worker') {
    throw new InvalidOptionError('--crontab', crontab, 'it is for graphile-worker. Leave it out.')
  }
  if (timezone !== undefined && source !== 'bullmq') {
    throw new InvalidOptionError('--timezone', timezone, 'it is for bullmq. Leave it out.')
  }
  return {
    source,
    database: requireExistingDatabase(config),
    schema: config.schema,
    prefix: config.prefix,
    fromSchema: given.fromSchema ?? SCHEMAS[source],
    isDryRun: given.dryRun === true,
    movesSchedules: given.schedules,
    only: given.only ?? [],
    renamed: pairsOf('--kind', given.kind, 'send_mail=send-mail'),
    priorities: prioritiesOf(given.priority),
    ignored: (given.ignore ?? []).flatMap((each) => each.split(',')).map(featureOf),
    maxPayload: countOption('--max-payload', given.maxPayload, 1),
    timezone,
    crontab: crontab === undefined ? '' : await readCrontab(crontab),
    module:
      module === undefined
        ? undefined
        : { path: module, exported: await importModule(module, 'import') },
  }
}

const SCHEMAS = { 'pg-boss': 'pgboss', 'graphile-worker': 'graphile_worker', bullmq: 'bullmq' }
const FEATURES: readonly Feature[] = ['order', 'pause', 'limits', 'ends', 'flags', 'dead-letters']

function featureOf(text: string): Feature {
  const feature = FEATURES.find((each) => each === text.trim())
  if (feature !== undefined) return feature
  throw new InvalidOptionError('--ignore', text, `expected one of ${FEATURES.join(', ')}.`)
}

function pairsOf(
  option: string,
  texts: readonly string[] | undefined,
  example: string,
): ReadonlyMap<string, string> {
  const pairs = new Map<string, string>()
  for (const text of texts ?? []) {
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

function prioritiesOf(texts: readonly string[] | undefined): ImportOptions['priorities'] {
  return new Map(
    [...pairsOf('--priority', texts, '100=high')].map(([old, value]) => {
      if (/^-?\d+$/.test(old)) return [Number(old), priorityOption('--priority', value)]
      throw new InvalidOptionError('--priority', old, 'the old priority must be an integer.')
    }),
  )
}

async function readCrontab(path: string): Promise<string> {
  const bytes = await readFile(path).catch((cause: unknown) => {
    const why = cause instanceof Error ? cause.message : String(cause)
    const text = `it cannot be read (${why}). Pass the path of the file, like ./crontab`
    throw new InvalidOptionError('--crontab', path, { text, cause })
  })
  return decoded('--crontab', bytes)
}

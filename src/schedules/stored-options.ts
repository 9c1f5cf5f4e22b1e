import { POLICY_OPTIONS } from '../core/contracts/stored-options.ts'
import type { StoredOptions } from '../core/contracts/stored-options.ts'
import { optionTexts } from '../core/format/option-texts.ts'
import type { OptionTexts } from '../core/format/option-texts.ts'
import { typed } from '../core/schema.ts'
import { queueFields } from '../core/stored-queue.ts'
import type { StoredQueue } from '../core/stored-queue.ts'
import type { Runner } from '../database/connections/executor.ts'
import { statement } from '../database/statement.ts'
import type { Statement } from '../database/statement.ts'
import { InvalidOptionError } from '../errors.ts'
import { hasLiveKey } from '../jobs/dedup/key-rules.ts'
import { pick } from '../jobs/define/computed-options.ts'
import { dedupKeyOf, ruleOf } from '../jobs/define/dedup-options.ts'
import { definitionOf } from '../jobs/define/definition.ts'
import { kindFrom } from '../jobs/define/kind.ts'
import type { JobKind } from '../jobs/define/kind.ts'
import { DEFAULT_QUEUE, stampOptions } from '../jobs/define/options.ts'
import type { EnqueueOptions } from '../jobs/define/options.ts'
import { decodePolicy, hasDefaultRetry, PLAIN_OPTIONS } from '../jobs/define/policy.ts'
import type { KnownDefaults } from '../jobs/define/queue-defaults.ts'
import { SETTINGS_OF } from '../jobs/define/stamped-options.ts'
import type { Settings } from '../jobs/define/stamped-options.ts'
import { storedKind } from '../jobs/define/stored-kind.ts'
import { getJob } from '../jobs/inspect/inspect-statements.ts'
import { dateOrNull } from '../jobs/inspect/records.ts'
import { constantDefinition, readDeclaration } from '../jobs/kinds/declared-kind.ts'
import { dedupFrom, optionsFrom } from '../jobs/kinds/kind-records.ts'
import { recordOf } from './record.ts'
import { getSchedule } from './statements.ts'

export const scheduleOptions: Statement<
  { schedule: string },
  { options: string | null; priority: number; expires_after_ms: number | null }
> = statement(
  'schedule_options',
  `
select s.options::text as options, s.priority::int4 as priority, s.expires_after_ms::float8 as expires_after_ms
from millrace.schedules s
where s.schedule = $schedule::text`,
)

const POLICY_SETTINGS = POLICY_OPTIONS.flatMap((option) => SETTINGS_OF[option])

/** Reads the options of calls, jobs and schedules in one form, so that they can be compared. */
export function createStoredOptions(
  runner: () => Runner,
  queues: KnownDefaults,
): StoredOptions<JobKind> {
  return {
    constantKind: (name, merge) => constantKind(runner(), name, merge),
    async policyKind(name, merge, queue = DEFAULT_QUEUE) {
      const definition = definitionOf(await constantKind(runner(), name, merge ?? 'replace'))
      const settings = pick(definition.settings, POLICY_SETTINGS)
      await queues.fresh()
      return kindFrom({
        ...definition,
        settings: keepAtMostOnce(settings, queues.defaultsOf(queue)),
        dedup: null,
      })
    },
    ofCall(kind, options: EnqueueOptions) {
      const stamp = stampOptions(kind, undefined, { options, queues })
      const { dedup, merge } = definitionOf(kind)
      const rule = ruleOf(dedup, options.dedup)
      const key = rule && dedupKeyOf(rule, undefined)
      return textsOf(
        { ...stamp, options: stamp.policyText },
        {
          expires: stamp.expiresAfterMs ?? dateOrNull(stamp.expiresAt),
          ...(rule !== null &&
            key !== null && { dedup: dedupFrom({ key, mode: rule.mode }), merge }),
        },
      )
    },
    async ofJob(id) {
      const [row] = await runner().run(getJob, { id })
      if (row === undefined) return null
      return textsOf(row, {
        // Each replacement moves the time, which drops nothing.
        expires: row.expires_at === null ? null : 'set',
        dedup: hasLiveKey(row) ? { scope: 'live' } : null,
      })
    },
    async ofSchedule(schedule) {
      const [row] = await runner().run(getSchedule, { schedule })
      const [job] = await runner().run(scheduleOptions, { schedule })
      if (row === undefined || job === undefined) return null
      const { catchUp, overlap, timezone, endAt, maxJobs } = recordOf(row)
      const { dedup_key: key, dedup: mode, merge } = row
      const dedup =
        key === null || mode === null ? null : dedupFrom({ key, mode: JSON.parse(mode) })
      const expires = job.expires_after_ms
      const others = { expires, dedup, merge, catchUp, overlap, timezone, endAt, maxJobs }
      return textsOf({ ...row, ...job }, others)
    },
  }
}

/** The caller has chosen the queue, so if it is at most once, the kind cannot raise its limits. */
function keepAtMostOnce(ofKind: Settings, ofQueue: Settings | undefined): Settings {
  if (ofQueue?.crashes !== 1) return ofKind
  const limits = [ofKind.failures, ofQueue.failures].filter((limit) => limit !== undefined)
  return { ...ofKind, crashes: 1, ...(limits.length > 0 && { failures: Math.min(...limits) }) }
}

async function constantKind(
  runner: Runner,
  name: string,
  merge: 'replace' | 'keep' | undefined,
): Promise<JobKind> {
  const declaration = await readDeclaration(runner, name)
  if (declaration === null)
    throw new InvalidOptionError(
      'kind',
      name,
      'no worker has published it. Start one that handles it.',
    )
  const definition = constantDefinition(name, declaration)
  return kindFrom({ ...definition, input: typed<unknown>(), merge: merge ?? definition.merge })
}

interface StoredJob {
  readonly queue: StoredQueue
  readonly priority: number
  readonly options: string | null
}

const PLAIN_JOB = { queue: DEFAULT_QUEUE, priority: 5 }
const OTHER_DEFAULTS = {
  dedup: { scope: 'pending', due: 'earlier', rerun: false },
  merge: 'replace',
  catchUp: 'last',
  overlap: 'allow',
  timezone: 'UTC',
}

function textsOf(job: StoredJob, others: object): OptionTexts {
  // Neither the default retry nor the values of absent fields are options that a caller could have dropped.
  const options = hasDefaultRetry(decodePolicy(job.options)) ? PLAIN_OPTIONS : null
  const defaults = optionTexts({ ...optionsOf({ ...PLAIN_JOB, options }), ...OTHER_DEFAULTS })
  const texts = Object.entries(optionTexts({ ...optionsOf(job), ...others }))
  return Object.fromEntries(texts.filter(([path, text]) => text !== defaults[path]))
}

function optionsOf(job: StoredJob): object {
  const { settings, hooks = [] } = definitionOf(storedKind({ ...job, kind: 'job' }))
  return {
    ...optionsFrom({ ...settings, ...queueFields(job.queue) }),
    ...Object.fromEntries(hooks.map(({ option, definition }) => [option, definition.name])),
  }
}

import { storedFields, storedOption } from '../../core/job-options.ts'
import type { ScopedHandler } from '../../core/run-scope.ts'
import { createWarnOnce } from '../../core/warn.ts'
import { hasGroup, queueOf } from '../../core/stored-queue.ts'
import type { Executor } from '../../database/connections/executor.ts'
import { chosenSettings } from '../../jobs/define/chosen-options.ts'
import type { Setting } from '../../jobs/define/stamped-options.ts'
import { definitionOf } from '../../jobs/define/definition.ts'
import type { Definition } from '../../jobs/define/definition.ts'
import type { JobKind } from '../../jobs/define/kind.ts'
import { hasGroupLimits } from '../../jobs/define/limits.ts'
import type { Policy } from '../../jobs/define/policy.ts'
import { readOption } from '../../jobs/define/stamped-options.ts'
import type { Settings, StampedOption } from '../../jobs/define/stamped-options.ts'
import type { ClaimedRow } from '../claimed-row.ts'
import { createBareJobCheck } from './bare-jobs.ts'
import type { BareJobCheck } from './bare-jobs.ts'
import { applyOptionsCure } from './cure.ts'
import { sampled } from './sampled.ts'

/**
 * A job runs with its stored options. This warns, once per kind, if they lack a safeguard that the
 * kind declares. A warning about other options (`bare-jobs.ts`) does not suppress that one. `input` is the parsed one.
 */
export type OptionCheck = (kind: JobKind, job: CheckedJob, input: unknown) => void

interface CheckedJob {
  readonly row: ClaimedRow
  /** With the limits of the worker and the handler. */
  readonly policy: Policy
  /** Absent for `mill.claim`. */
  readonly handled?: ScopedHandler
}

interface Rule {
  readonly option: StampedOption
  /** A call that passed one of these has made an exception. */
  readonly settings: readonly Setting[]
  readonly appliesTo?: (definition: Definition) => boolean
  readonly isDeclared: (settings: Settings) => boolean
  readonly isAbsent: (job: CheckedJob, definition: Definition) => boolean
  readonly text: string
}

const RULES: readonly Rule[] = [
  {
    option: 'queue',
    settings: ['queue'],
    appliesTo: ({ limits }) => limits !== undefined,
    isDeclared: () => true,
    isAbsent: ({ row }, { settings }) => queueOf(row.queue) !== settings.queue,
    text: 'the queue with its limits',
  },
  {
    option: 'group',
    settings: ['group', 'queue'],
    appliesTo: ({ limits }) => hasGroupLimits(limits),
    isDeclared: ({ group }) => group !== undefined,
    isAbsent: ({ row }) => !hasGroup(row.queue),
    text: 'the group for limits.perGroup',
  },
  {
    option: 'cost',
    settings: ['cost', 'queue'],
    appliesTo: ({ limits }) =>
      (limits?.rate ?? limits?.groupRate) !== undefined ||
      [limits?.rates, limits?.groupRates].flat().some((rate) => rate?.counts === 'cost'),
    isDeclared: ({ cost = 1 }) => cost > 1,
    isAbsent: ({ row }) => storedOption(row.options, 'cost') === undefined,
    text: 'the cost for its rate limit',
  },
  {
    option: 'timeout',
    settings: [],
    isDeclared: ({ timeoutMs }) => timeoutMs !== undefined,
    isAbsent: ({ policy }) => policy.timeoutMs === null,
    text: 'the timeout',
  },
  ...(['failures', 'crashes'] as const).map((limit): Rule => ({
    option: 'retry',
    settings: [limit],
    isDeclared: (settings) => settings[limit] === 1,
    isAbsent: ({ policy }) => policy[limit] !== 1,
    text: `retry.${limit}: 1 (it may run more than once)`,
  })),
]

/** What the job lacks, if anything. */
type Test = (job: CheckedJob, input: unknown) => string | undefined

const CAUSE =
  'It was enqueued without the current definition. Update its producer or schedule; in SQL use add_job(), and on the command line --declared.'

interface KindChecks {
  readonly tests: readonly Test[]
  readonly checkBare?: BareJobCheck | undefined
}

export function createOptionCheck(options: {
  readonly worker: string
  readonly executor: Executor
  /** False for `mill.claim`. */
  readonly hasTimeouts: boolean
}): OptionCheck {
  const { worker, executor, hasTimeouts } = options
  const { origin } = executor
  const warnOnce = createWarnOnce(executor, worker)
  const rules = RULES.filter(({ option }) => hasTimeouts || option !== 'timeout')
  const checksByKind = new Map<string, KindChecks>()

  function warn({ name }: JobKind, job: string, details: string): void {
    warnOnce(`a job of kind "${name}" runs without options that the kind declares: ${details}`, {
      code: 'missing-options',
      kind: name,
      job,
    })
  }

  function checksOf(kind: JobKind, { handled }: CheckedJob): KindChecks {
    if (handled?.allow.includes('missing-options') === true) return { tests: [] }
    return {
      tests: testsOf(definitionOf(kind), rules),
      checkBare: createBareJobCheck(kind, executor, (job, names) =>
        warn(kind, job, `${names.join(', ')}. ${CAUSE}`),
      ),
    }
  }

  return (kind, job, input) => {
    let checks = checksByKind.get(kind.name)
    if (checks === undefined) checksByKind.set(kind.name, (checks = checksOf(kind, job)))
    let missing: string | undefined
    for (const test of checks.tests) {
      const text = test(job, input)
      if (text !== undefined) missing = missing === undefined ? text : `${missing}, ${text}`
    }
    if (missing === undefined) {
      checks.checkBare?.(job.row, input)
      return
    }
    checksByKind.set(kind.name, { tests: [] })
    const cure = `For the jobs that still wait, ${applyOptionsCure(origin, definitionOf(kind))}`
    warn(kind, job.row.job_id, `${missing}. ${CAUSE} ${cure}`)
  }
}

/** Empty for most kinds. */
function testsOf(definition: Definition, rules: readonly Rule[]): readonly Test[] {
  const ofHooks = (definition.hooks ?? []).map(({ option }): Test => {
    return ({ row }) => (option in storedFields(row.options) ? undefined : `the hook ${option}`)
  })
  return [...rules.flatMap((rule) => testOf(definition, rule) ?? []), ...ofHooks]
}

function testOf(definition: Definition, rule: Rule): Test | undefined {
  const compute = definition.derived.find(({ option }) => option === rule.option)?.from
  if (rule.appliesTo?.(definition) === false) return undefined
  if (compute === undefined && !rule.isDeclared(definition.settings)) return undefined
  const isDeclaredFor =
    compute === undefined
      ? () => true
      : sampled((input) => {
          const value = compute(input)
          return value !== undefined && rule.isDeclared(readOption(rule.option, value))
        })

  return (job, input) =>
    rule.isAbsent(job, definition) &&
    isDeclaredFor(input) &&
    !chosenSettings(job.row.options).some((setting) => rule.settings.includes(setting))
      ? rule.text
      : undefined
}

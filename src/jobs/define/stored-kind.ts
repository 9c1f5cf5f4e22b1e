import { storedFields } from '../../core/job-options.ts'
import { typed } from '../../core/schema.ts'
import { queueFields, queueOf } from '../../core/stored-queue.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import { definitionFrom } from './definition.ts'
import type { Definition } from './definition.ts'
import { HOOK_OPTIONS } from './hooks.ts'
import { kindFrom } from './kind.ts'
import type { JobKind } from './kind.ts'
import { storedSettings } from './options.ts'
import { decodePolicy } from './policy.ts'

interface StoredJob {
  readonly kind: string
  readonly queue: StoredQueue
  readonly priority: number
  readonly options: string | null
}

/** A kind whose jobs get the options of this stored job. It is the inverse of `stampOptions`, without the group. */
export function storedKind(job: StoredJob): JobKind {
  return kindFrom(definitionOfJob({ ...job, queue: queueOf(job.queue) }))
}

function definitionOfJob({ kind, queue, priority, options }: StoredJob): Definition {
  const policy = decodePolicy(options)
  const { isWorkflow, ...stored } = storedFields(options)
  return {
    // The merge rule is not stored, and the default would replace the input of another job.
    ...definitionFrom(kind, { input: typed<unknown>(), merge: 'keep' }),
    settings: { ...queueFields(queue), priority, ...storedSettings(options, policy) },
    // `stampOptions` marks a kind with options for steps as a workflow.
    steps: isWorkflow === true ? { failures: policy.failures } : {},
    hooks: HOOK_OPTIONS.flatMap((option) => {
      const hook = stored[option]
      if (!isHook(hook)) return []
      const hookJob = { ...hook, options: JSON.stringify(hook.options ?? {}) }
      return { option, definition: definitionOfJob(hookJob) }
    }),
  }
}

function isHook(value: unknown): value is Omit<StoredJob, 'options'> & { options?: unknown } {
  return typeof value === 'object' && value !== null && 'kind' in value && 'queue' in value
}

import type { Warn } from '../core/warn.ts'
import type { Runner } from '../database/connections/executor.ts'
import { InvalidOptionError } from '../errors.ts'
import { listQueues, queueInUse } from './statements.ts'

/**
 * Workers take patterns such as `tenant-*`, but a pause and defaults belong to one queue. Its name may
 * contain a star too, so only the database can tell the two apart.
 */
async function looksLikePattern(runner: Runner, queue: string): Promise<boolean> {
  if (!queue.includes('*')) return false
  const [row] = await runner.run(queueInUse, { queue })
  return row?.is_used !== true
}

export async function checkWildcard(
  { runner, warn }: { readonly runner: () => Runner; readonly warn: Warn },
  method: string,
  queue: string,
): Promise<void> {
  if (!(await looksLikePattern(runner(), queue))) return
  if (method === 'pause') await rejectPausePattern(runner(), queue)
  warn(
    `* is not a wildcard in queues.${method}(): it applies only to a queue named "${queue}". Pass each queue by its name.`,
    { code: 'ineffective-filter' },
  )
}

/** Throws `InvalidOptionError`, because limits or defaults under such a name would apply to no job. */
export async function rejectPattern(runner: Runner, queue: string): Promise<void> {
  if (!(await looksLikePattern(runner, queue))) return
  throw new InvalidOptionError(
    'queue',
    queue,
    '* is not a wildcard here, so nothing was changed. Pass each queue by its name. If this is the name, enqueue a job or start a worker for it first.',
  )
}

const MAX_EXAMPLES = 3

/** Throws `InvalidOptionError` if the caller seems to mean other queues, which would keep running. */
async function rejectPausePattern(runner: Runner, pattern: string): Promise<void> {
  const prefix = pattern.slice(0, pattern.indexOf('*'))
  const suffix = pattern.slice(pattern.lastIndexOf('*') + 1)
  const examples = (await runner.run(listQueues, {}))
    .filter(({ queue }) => queue !== pattern && queue.startsWith(prefix) && queue.endsWith(suffix))
    .slice(0, MAX_EXAMPLES)
    .map(({ queue }) => JSON.stringify(queue))
  if (examples.length === 0 && pattern !== '*') return
  const such = examples.length === 0 ? '' : `, such as ${examples.join(', ')}`
  throw new InvalidOptionError(
    'queue',
    pattern,
    `* is not a wildcard here, so nothing was paused. Pause each queue by its name${such}. "millrace queues list" and queues.list() show all.`,
  )
}

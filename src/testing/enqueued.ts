import { AssertionError } from 'node:assert'
import { inspect } from 'node:util'
import type { DataOf, JobKind, Mill, PendingJob, StreamDefinition } from '../index.ts'
import { decodeJson } from '../core/json.ts'
import { encodeFor, isJsonOf } from '../core/schema.ts'
import { definitionOf } from '../jobs/define/definition.ts'
import { outboxSource } from '../outbox/outbox.ts'
import type { TestMill } from './api.ts'

type EnqueuedChecks = Pick<
  TestMill,
  'enqueued' | 'sent' | 'published' | 'assertEnqueued' | 'assertNotEnqueued'
>

/** Reads what the code under test has written. Jobs count only while they are pending. */
export function createEnqueuedChecks(client: () => Mill): EnqueuedChecks {
  async function pending<K extends JobKind>(kind: K): Promise<PendingJob<K>[]> {
    // `list` would accept a name too, and find nothing for a mistyped one.
    definitionOf(kind)
    const jobs: PendingJob<K>[] = []
    for await (const job of client().jobs.list<K>(
      { kind, state: 'pending' },
      { order: 'oldest' },
    )) {
      if (job.state === 'pending') jobs.push(job)
    }
    return jobs
  }

  return {
    enqueued: async (kind) => (await pending(kind)).map(({ input }) => input),
    sent: async (outbox) => (await pending(outboxSource(outbox).kind)).map(({ input }) => input),
    async published<S extends StreamDefinition>(stream: S) {
      const all: DataOf<S>[] = []
      let events = await client().streams.read(stream)
      while (events.length > 0) {
        all.push(...events.map(({ data }) => data))
        events = await client().streams.read(stream, { after: events.at(-1)?.offset })
      }
      return all
    },
    async assertEnqueued(kind, part) {
      const jobs = await pending(kind)
      const [found] = matching(jobs, asStored(kind, part))
      if (found === undefined)
        throw createAssertionError(`a pending job "${kind.name}"`, part, jobs)
      return found
    },
    async assertNotEnqueued(kind, part) {
      const found = matching(await pending(kind), asStored(kind, part))
      if (found.length > 0) throw createAssertionError(`no pending job "${kind.name}"`, part, found)
    },
  }
}

/** With `jsonOf` a test may expect a `Date`, while the job has its string. A field that is undefined must be absent. */
function asStored(kind: JobKind, part: unknown): unknown {
  const { input: schema } = definitionOf(kind)
  if (!isJsonOf(schema) || typeof part !== 'object' || part === null) return part
  if ('toJSON' in part) return decodeJson(encodeFor(schema, part))
  if (Array.isArray(part)) return part.map((item) => asStored(kind, item) ?? null)
  return Object.fromEntries(
    Object.entries(part).map(([key, value]) => [key, asStored(kind, value)]),
  )
}

function matching<Job extends PendingJob>(jobs: readonly Job[], part: unknown): readonly Job[] {
  return part === undefined ? jobs : jobs.filter(({ input }) => hasPart(input, part))
}

function hasPart(value: unknown, part: unknown): boolean {
  if (typeof part !== 'object' || part === null) return value === part
  if (typeof value !== 'object' || value === null || lengthOf(value) !== lengthOf(part))
    return false
  return Object.entries(part).every(([key, expected]) => hasPart(Reflect.get(value, key), expected))
}

function lengthOf(value: object): number | undefined {
  return Array.isArray(value) ? value.length : undefined
}

function createAssertionError(
  expected: string,
  part: unknown,
  jobs: readonly PendingJob[],
): AssertionError {
  const withPart = part === undefined ? '' : ` with ${formatValue(part)}`
  const found =
    jobs.length === 0 ? 'none of this kind' : formatValue(jobs.map(({ input }) => input))
  return new AssertionError({ message: `expected ${expected}${withPart}, but found ${found}` })
}

function formatValue(value: unknown): string {
  return inspect(value, { depth: 6, maxArrayLength: 10, maxStringLength: 200 })
}

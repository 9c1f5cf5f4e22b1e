import { decodeJson } from '../../../core/json.ts'
import { asRefusal } from '../../../core/refusal.ts'
import {
  findChanges,
  hasValueAt,
  mayChangeValues,
  runTrialsAsync,
  tryStringify,
  withValues,
} from '../../../core/schema-changes.ts'
import type { Change, Path, Trials } from '../../../core/schema-changes.ts'
import { InvalidOptionError } from '../../../errors.ts'
import { definitionOf } from '../../../jobs/define/definition.ts'
import type { JobKind } from '../../../jobs/define/kind.ts'
import type { NewJob } from '../../../jobs/enqueue/new-job.ts'
import type { RunInternals } from './internals.ts'

// A handler gets the output of its schema, but passes inputs. If the schema turns euros into cents,
// `run.restart({ ...input })` would multiply the price by 100 in each round (ADR 81).

/** The stored value of each field that the schema has changed, by `keyOf` its new value. */
type Originals = ReadonlyMap<string, unknown>

/** `refuseRepeatedTransform` for a follow-up or a child. */
export function unlessTransformedTwice<Prepared extends NewJob | Promise<NewJob>>(
  run: RunInternals,
  kind: JobKind,
  prepared: Prepared,
): Prepared | Promise<NewJob> {
  if (run.row.input === undefined || run.row.input.originals?.size === 0) return prepared
  return Promise.resolve<NewJob>(prepared).then(async (job) => {
    await refuseRepeatedTransform(run, kind, job.passedPayload ?? job.payload)
    return job
  })
}

/** Throws a refusal if `payload` has a field of its parsed input, to which `kind` would apply the same transform again. */
export async function refuseRepeatedTransform(
  run: RunInternals,
  kind: JobKind,
  payload: string,
): Promise<void> {
  const { input } = run.row
  const { input: schema } = definitionOf(kind)
  if (input === undefined || !mayChangeValues(schema)) return
  const parsed: unknown = await input.parsed
  const originals = (input.originals ??= findOriginals(input.stored, parsed))
  if (originals.size === 0) return
  const repeated = await runTrialsAsync(schema, findRepeated(payload, originals))
  if (repeated === undefined) return
  // Without its value, because those who may not see inputs can read errors.
  const field =
    repeated.path.length === 0 ? 'the parsed input' : `the parsed field ${repeated.path.join('.')}`
  const rule = `the schema of "${run.row.kind}" has already transformed this value, and that of "${kind.name}" would do so again. Pass the value as it was enqueued, or move the conversion from the schema to the handler.`
  throw asRefusal('transformed-twice', new InvalidOptionError('input', field, rule))
}

function findOriginals(stored: unknown, parsed: unknown): Originals {
  const changes = findChanges(stored, parsed)
  const originals = new Map(changes.map(({ path, before, after }) => [keyOf(path, after), before]))
  // Of the prices 1 and 100, the first becomes 100. A handler that passes on 100 may mean the second.
  for (const { path, before } of changes) originals.delete(keyOf(path, before))
  return originals
}

/** Without the rest of the path, because a handler may pass on a part of its input, such as each item. */
function keyOf(path: Path, value: unknown): string {
  const name = path.at(-1)
  return `${typeof name === 'string' ? name : ''}:${tryStringify(value)}`
}

/** The transform is the same if the schema changes the passed value, and turns the original into it. */
function* findRepeated(payload: string, originals: Originals): Trials<Change | undefined> {
  const result = yield decodeJson(payload)
  if (result === undefined || result.issues !== undefined) return undefined
  const suspects = findChanges(decodeJson(payload), result.value).filter(
    ({ path, before }) => before !== undefined && originals.has(keyOf(path, before)),
  )
  if (suspects.length === 0) return undefined
  const restored = yield withValues(payload, suspects, ({ path, before }) =>
    originals.get(keyOf(path, before)),
  )
  if (restored === undefined || restored.issues !== undefined) return undefined
  return suspects.find(({ path, before }) => hasValueAt(restored.value, path, before))
}

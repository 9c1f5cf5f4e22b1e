import type { Runner } from '../../database/connections/executor.ts'
import type { JobKind } from '../../jobs/define/kind.ts'
import type { Stamp } from '../../jobs/define/options.ts'
import { decodePolicy } from '../../jobs/define/policy.ts'
import type { DedupSettings, NewJob } from '../../jobs/enqueue/new-job.ts'
import { mergingOf } from '../../schedules/fire/fired-job.ts'
import { identityOf } from './call-identity.ts'
import type { CallIdentity } from './call-identity.ts'
import { markFollowUps, readFollowUps, takeFollowUps, WRITTEN_RUN } from './follow-up-statements.ts'
import type { Call } from './repeated-calls.ts'

// The format of `follow_ups.calls`. Later releases must be able to read it.

/** The calls of one save. */
export interface Chunk<Job = NewJob> {
  /** The run had used a workflow method. 0.3.0 did not store this. */
  readonly isWorkflow?: boolean | undefined
  /** The wait at which the run was suspended. Only releases up to 0.7.0 saved calls there. */
  readonly wait?: string | undefined
  readonly calls: readonly (Omit<Call, 'job'> & { readonly job: Job })[]
}

interface StoredJob extends Omit<NewJob, 'keyed' | 'stamp'> {
  readonly keyed:
    | (Pick<DedupSettings, 'key' | 'mode' | 'passed'> & { readonly merge: string })
    | null
  readonly stamp: Omit<Stamp, 'policy'>
}

export type KindFinder = (name: string) => JobKind | undefined

export interface SavedCalls {
  /** By run, oldest first. */
  readonly runs: ReadonlyMap<number, readonly Call[]>
  /** The calls of the runs that had used a workflow method. */
  readonly ofWorkflow: readonly Call[]
  readonly written: readonly CallIdentity[]
}

export function encodeChunk(chunk: Chunk): string {
  const calls = chunk.calls.map((call) => ({ ...call, job: storedJob(call.job) }))
  return JSON.stringify({ ...chunk, calls })
}

/** Reads and deletes what is stored about the follow-ups of a job. */
export async function takeSavedCalls(
  runner: Runner,
  id: string,
  findKind: KindFinder,
): Promise<SavedCalls> {
  const rows = await runner.run(takeFollowUps, { id })
  const chunks = rows
    .filter(({ run }) => run !== WRITTEN_RUN)
    .map(({ run, calls }): [number, Chunk<StoredJob>] => [run, JSON.parse(calls)])
  const lastChunks = new Map(chunks)
  const runs = new Map<number, Call[]>()
  for (const [run, { calls }] of chunks) {
    const ofRun = runs.get(run) ?? []
    runs.set(run, ofRun)
    for (const call of calls) ofRun.push({ ...call, job: await restoreJob(call.job, findKind) })
  }
  const ofWorkflow = [...runs].flatMap(([run, calls]) =>
    lastChunks.get(run)?.isWorkflow ? calls : [],
  )
  const written = rows.find(({ run }) => run === WRITTEN_RUN)?.calls ?? '[]'
  return { runs, ofWorkflow, written: JSON.parse(written) }
}

/** The calls whose jobs the pauses of a workflow have written. */
export async function readWrittenCalls(
  runner: Runner,
  id: string,
): Promise<readonly CallIdentity[]> {
  const [row] = await runner.run(readFollowUps, { id, last_run: WRITTEN_RUN })
  return JSON.parse(row?.calls ?? '[]')
}

/** Records the saved calls that `select` returns as written. `run`: the current one. */
export async function markSavedCalls(
  runner: Runner,
  { id, run }: { readonly id: string; readonly run: number },
  select: (chunks: readonly Chunk<unknown>[]) => readonly CallIdentity[],
): Promise<void> {
  const rows = await runner.run(readFollowUps, { id, last_run: run - 1 })
  const calls = select(
    rows.flatMap((row): Chunk<unknown>[] =>
      row.run === WRITTEN_RUN ? [] : [JSON.parse(row.calls)],
    ),
  )
  if (calls.length === 0) return
  const written: CallIdentity[] = JSON.parse(
    rows.find((row) => row.run === WRITTEN_RUN)?.calls ?? '[]',
  )
  await runner.run(markFollowUps, { id, calls: JSON.stringify([...written, ...calls]) })
}

/** What a workflow has written after a run without steps: only the saved calls will be replayed for certain. */
export function writtenAfter(saved: SavedCalls, calls: readonly Call[]): readonly CallIdentity[] {
  const replayed = new Set(saved.ofWorkflow.map((call) => call.name ?? call))
  const added = calls.filter((call) => replayed.has(call.name ?? call))
  return [...saved.written, ...added.map(identityOf)]
}

function storedJob({ keyed, stamp: { policy: _policy, ...stamp }, ...job }: NewJob): StoredJob {
  if (keyed === null) return { ...job, stamp, keyed }
  const { key, mode, passed, definition } = keyed
  const merge = typeof definition.merge === 'string' ? definition.merge : 'function'
  return { ...job, stamp, keyed: { key, mode, passed, merge } }
}

async function restoreJob({ keyed, ...job }: StoredJob, findKind: KindFinder): Promise<NewJob> {
  const stamp = { ...job.stamp, policy: decodePolicy(job.stamp.policyText) }
  if (keyed === null) return { ...job, stamp, keyed }
  const { key, mode, passed, merge } = keyed
  const merging = await mergingOf({ ...job, merge }, findKind(job.kind))
  return { ...job, stamp, keyed: { key, mode, passed, ...merging } }
}

import { contextOf } from '../core/contracts/client-context.ts'
import { DatabaseError } from '../errors.ts'
import type { Finding, Fleet, Mill, Stats } from '../index.ts'
import { createMemberReader } from '../metrics/member-reader.ts'
import type { MemberResult } from '../metrics/member-reader.ts'
import type { Viewer } from './access.ts'
import type { MemberResponse, QueueNoteResponse } from './api-types/overview.ts'
import { HttpError, toHttpError } from './http-error.ts'
import { toQueueNotes } from './queue-notes.ts'
import type { RouteContext } from './route.ts'
import { toFindingSummaries } from './routes/finding-response.ts'

/** The members that a request may see, each with its access. */
export type VisibleMembers = ReadonlyMap<string, Viewer>

interface MemberList {
  readonly members: readonly MemberResponse[]
  /** When the oldest of their figures was read, in epoch milliseconds. Infinite if there are none. */
  readonly cachedAt: number
}

const MAX_WAIT_MS = 1_000
const LOCK_NOT_AVAILABLE = '55P03'
const WORST_FIRST = ['down', 'error', 'warning', 'pending', 'ok']

/** Returns a function that lists members, worst first. All viewers share its reads. */
export function createMemberList(
  fleet: Fleet,
  settings: RouteContext['settings'],
  changed: Set<string>,
): (visible: VisibleMembers) => Promise<MemberList> {
  async function summarize(mill: Mill): Promise<Summary> {
    const stats = await mill.jobs.stats()
    const { at, total, workers } = stats
    const findings = await mill.health.attention({ targets: settings.targets })
    const queues = await mill.queues.list()
    const waits = await contextOf(mill, 'dashboard(fleet)').readWaits(at)
    return { at, total, workers, findings, notes: toQueueNotes({ stats, queues, waits, findings }) }
  }
  const readMembers = createMemberReader(fleet, summarize, changed)
  const compareNames = new Intl.Collator('en', { numeric: true }).compare
  return async (visible) => {
    const results = await readMembers([...visible.keys()], MAX_WAIT_MS)
    const times = [...results.values()].map((each) =>
      each.status === 'read' ? each.value.at.getTime() : Infinity,
    )
    const members = [...visible]
      .map(([name]) => ({
        name,
        ...describe(results.get(name)),
      }))
      .toSorted(
        (one, other) =>
          WORST_FIRST.indexOf(one.status) - WORST_FIRST.indexOf(other.status) ||
          other.findings - one.findings ||
          other.notes.length - one.notes.length ||
          compareNames(one.name, other.name),
      )
    return { members, cachedAt: Math.min(...times) }
  }
}

interface Summary extends Pick<Stats, 'at' | 'total' | 'workers'> {
  readonly findings: readonly Finding[]
  readonly notes: readonly QueueNoteResponse[]
}

function describe(result: MemberResult<Summary> | undefined): Omit<MemberResponse, 'name'> {
  const unread = { findings: 0, notes: [], counts: null }
  if (result?.status === 'failed')
    return { ...unread, status: 'down', reason: unavailable(result.error).message }
  if (result?.status === 'timeout') return { ...unread, status: 'down', reason: TIMEOUT }
  if (result?.status !== 'read') return { ...unread, status: 'pending', reason: null }
  const { total, workers, notes } = result.value
  const findings = toFindingSummaries(result.value.findings)
  const [worst] = findings
  return {
    status: worst?.level ?? 'ok',
    reason: worst === undefined ? null : reasonOf(worst),
    findings: findings.length,
    notes,
    counts: { due: total.due, running: total.running, dead: total.dead, workers: workers.alive },
  }
}

function reasonOf({ subject, message }: Pick<Finding, 'subject' | 'message'>): string {
  return subject === null || message.startsWith(subject) ? message : `${subject}: ${message}`
}

const TIMEOUT = "the database is not responding, or the member's tables are locked."

/** Why a member cannot be used. The error's own message may name other members or their schemas. */
export function unavailable(error: unknown): HttpError {
  if (error instanceof DatabaseError && error.sqlstate === LOCK_NOT_AVAILABLE)
    return new HttpError(503, error.code, "the member's tables are locked by another session.")
  const known = toHttpError(error)
  if (known?.code === 'DATABASE') return known
  return known?.code === 'NOT_MIGRATED'
    ? new HttpError(503, known.code, 'the member is not migrated. See the server log for details.')
    : new HttpError(503, 'CLOSED', 'the member is unavailable. See the server log for details.')
}

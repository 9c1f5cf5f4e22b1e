import { UnknownJobError } from '../../errors.ts'
import type { JobTexts } from '../../index.ts'
import type { JobDetailsAnswer, JobPageAnswer } from '../api-types/jobs.ts'
import type { Board, Call, Routes } from '../route.ts'
import type { RedactAbout } from '../secrets/redaction.ts'
import { entryAnswer } from './entry-answer.ts'
import { jobAnswer, timeOrNull } from './job-answer.ts'
import { kindInLastHour } from './job-kind.ts'
import { reasonAnswer } from './reason-answer.ts'
import { readSteps } from './step-answers.ts'

const ENTRIES = 50

export const jobRoutes: Routes = {
  'GET jobs/<id>': {
    does: 'look',
    async answer(call, board) {
      call.parameters.only('full')
      const isWhole = call.parameters.flag('full')
      const key = `job ${call.id} ${call.seesPayloads} ${isWhole}`
      return board.looks.look({ key, least: 1_000 }, () => readJob(call, board, isWhole))
    },
  },
  'GET jobs/<id>/journal': {
    does: 'read',
    async answer(call, board) {
      call.parameters.only('cursor', 'limit', 'order')
      const { parameters } = call
      const options = {
        order: parameters.oneOf('order', ['newest', 'oldest']) ?? 'newest',
        limit: Math.max(1, parameters.count('limit', 200) ?? ENTRIES),
        cursor: parameters.text('cursor'),
      }
      const job = await board.mill.jobs.get(call.id)
      if (job === null) throw new UnknownJobError(call.id)
      return readEntries(call, board, { kind: job.kind, options })
    },
  },
}

type Answered = Omit<JobPageAnswer, 'at' | 'refresh'> & {
  readonly at: Date
  readonly isFinal: boolean
}

async function readJob(call: Call, board: Board, isWhole: boolean): Promise<Answered> {
  const { mill, redaction } = board
  const job = await mill.jobs.get(call.id, { text: true })
  if (job === null) throw new UnknownJobError(call.id)
  const { kind } = job
  const hookId = 'hook' in job ? job.hook : undefined
  const [report, journal, steps, signals, parent, hook] = await Promise.all([
    mill.jobs.explain(call.id),
    readEntries(call, board, { kind, options: { order: 'newest', limit: ENTRIES } }),
    readSteps(call, board, { kind }),
    mill.jobs.signals(call.id, { order: 'newest', limit: ENTRIES }).page(),
    job.parent === null ? null : mill.jobs.get(job.parent, { text: true }),
    hookId === undefined ? null : mill.jobs.get(hookId, { text: true }),
  ])
  const reasons = report.reasons.map((reason) =>
    reasonAnswer(reason, (text, part) => redaction.text(text, { kind, part })),
  )
  // The summary of the report can contain step names or the error of the last run.
  const summary =
    reasons[0]?.code === 'suspended'
      ? reasons[0].text
      : redaction.text(report.summary, { kind, part: 'error' })
  return {
    at: report.at,
    isFinal: [job, hook].every((each) => each?.state !== 'pending' && each?.state !== 'running'),
    job: detailsOf(job, { call, board, isWhole }),
    explain: { summary, reasons },
    journal,
    steps,
    signals: signals.items.map(({ name, sentAt, isRead }) => ({
      name: redaction.text(name, { kind, part: 'step' }),
      sentAt: sentAt.toISOString(),
      isRead,
    })),
    ...(hook !== null && { hook: { id: hook.id, kind: hook.kind, state: hook.state } }),
    parent: parent === null ? null : { id: parent.id, kind: parent.kind },
    kind: await kindInLastHour(job, journal.items, board),
  }
}

interface EntriesWanted {
  readonly kind: string
  readonly options: NonNullable<Parameters<Board['mill']['jobs']['journal']>[1]>
}

async function readEntries(
  { id, seesPayloads }: Call,
  { mill, redaction }: Board,
  { kind, options }: EntriesWanted,
): Promise<JobPageAnswer['journal']> {
  const { items, next } = await mill.jobs.journal(id, options).page()
  const entries = items.map((entry) => entryAnswer(entry, { kind, seesPayloads, redaction }))
  return { items: entries, next, looked: null }
}

interface DetailsContext {
  readonly call: Call
  readonly board: Board
  readonly isWhole: boolean
}

function detailsOf(job: JobTexts, { call, board, isWhole }: DetailsContext): JobDetailsAnswer {
  const { seesPayloads } = call
  const { redaction } = board
  const part = (stored: unknown, part: RedactAbout['part']): JobDetailsAnswer['input'] =>
    seesPayloads ? redaction.document(stored, { kind: job.kind, part }, isWhole) : null
  const note = 'note' in job ? job.note : null
  return {
    ...jobAnswer(job, redaction),
    expiresAt: job.state === 'pending' ? timeOrNull(job.expiresAt) : null,
    keptUntil: 'keptUntil' in job ? timeOrNull(job.keptUntil) : null,
    leaseEndsAt: job.state === 'running' ? job.leaseEndsAt.toISOString() : null,
    cancelRequestedAt: job.state === 'running' ? timeOrNull(job.cancelRequestedAt) : null,
    progress: job.state === 'running' ? job.progress : null,
    schedule:
      job.schedule === null
        ? null
        : { name: job.schedule.name, boundary: job.schedule.boundary.toISOString() },
    by: job.state === 'cancelled' ? job.by : null,
    why: job.state === 'cancelled' ? job.why : null,
    traceId: job.traceId,
    dedupKey: seesPayloads ? job.dedupKey : null,
    input: part(job.input, 'input'),
    carry: part(job.carry, 'carry'),
    result: job.state === 'completed' ? part(job.result, 'result') : null,
    attachment: 'attachment' in job ? part(job.attachment, 'attachment') : null,
    note:
      note !== null && seesPayloads ? redaction.text(note, { kind: job.kind, part: 'note' }) : null,
  }
}

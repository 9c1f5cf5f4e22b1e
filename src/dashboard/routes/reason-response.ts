import { reasonText } from '../../core/format/reason-text.ts'
import type { Viewer } from '../../core/format/reason-text.ts'
import { sentence } from '../../core/format/sentence.ts'
import type { ExplainReason, ExplainReport } from '../../index.ts'
import type { ReasonResponse } from '../api-types/jobs.ts'

/** A reason of `jobs.explain` as a sentence. */
export function toReasonResponse(reason: ExplainReason, viewer: Viewer): ReasonResponse {
  const text = sentence(reasonText(reason, viewer))
  const holder = 'limit' in reason ? reason.limit?.heldBy?.[0] : undefined
  const job = 'by' in reason ? reason.by : (holder ?? null)
  if (reason.code === 'not-due' && reason.suspended !== undefined) {
    return { code: 'suspended', text, job }
  }
  const limit = 'limit' in reason ? reason.limit?.type : undefined
  return {
    code: reason.code,
    text,
    job,
    ...(limit !== undefined && { limit }),
    ...(groupOf(reason) !== undefined && { ofGroup: true }),
    ...(reason.code === 'queue-paused' && { pausedSince: reason.since.toISOString() }),
    ...(reason.code === 'not-due' && limit === 'hold' && { heldUntil: reason.dueAt.toISOString() }),
  }
}

/** The summary for a viewer who may not see groups. It describes the first reason. */
export function summaryWithoutGroup({ summary, reasons: [first] }: ExplainReport): string {
  const group = first === undefined ? undefined : groupOf(first)
  return group === undefined
    ? summary
    : summary.replace(`group ${JSON.stringify(group)}`, 'its group')
}

function groupOf(reason: ExplainReason): string | undefined {
  if (reason.code === 'queue-paused') return reason.group
  return 'limit' in reason ? reason.limit?.group : undefined
}

import { subscribe } from 'node:diagnostics_channel'
import type { Notice } from 'millrace'
import type { FactLog } from '../history/log.ts'

/**
 * Logs that no outcome of a run that lost its lease may be recorded for its worker. The worker that
 * recovers it may still record it as dead.
 */
export function logLostLeases(emit: FactLog): void {
  subscribe('millrace:notice', (message) => {
    if (!isNotice(message) || !message.message.startsWith(LOST)) return
    const { worker, job, run, kind } = message.facts
    // A run whose commit got no response may still be recorded.
    if (kind === 'gathered') return
    const own = { job: String(job), run: Number(run), worker: String(worker) }
    for (const outcome of ['completed', 'retried', 'paused']) {
      emit({ what: 'settled', ...own, outcome, applied: false })
    }
  })
}

const LOST = 'a run lost its lease'

function isNotice(message: unknown): message is Notice {
  return typeof message === 'object' && message !== null && 'facts' in message
}

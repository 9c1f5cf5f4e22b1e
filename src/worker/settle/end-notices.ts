import { toPlainArrayLiteral } from '../../core/array-literal.ts'
import type { Clock } from '../../core/time/clock.ts'
import { isId } from '../../core/id.ts'
import { createBatcher } from '../../database/connections/batcher.ts'
import type { Lane } from '../../database/connections/executor.ts'
import type { WakeHint } from '../../database/notifier/hint.ts'
import { announceEnds } from '../../jobs/inspect/wait/wait-statements.ts'

/**
 * Notifies clients that wait for a job (`jobs.wait`). A client announces the job that it waits for.
 * Workers remember that, and send a notification when they have settled it. A client whose
 * announcement was missed polls, and knows within a second.
 */
export interface EndNotices {
  onHint(hint: WakeHint): void
  /** Sends the notification, if a client waits for this job. */
  settled(id: string): void
  /** Resolves when all notifications are sent. */
  idle(): Promise<void>
}

export interface EndNoticesOptions {
  readonly clock: Clock
  readonly lane: () => Lane
  readonly onFailure: (error: unknown) => void
}

// Beyond these limits a worker forgets announcements, and clients find the end by polling.
const MAX_ANNOUNCEMENTS = 10_000
const ANNOUNCEMENT_TTL_MS = 3_600_000
const HINT_BYTES = 60

export function createEndNotices({ clock, lane, onFailure }: EndNoticesOptions): EndNotices {
  // When each job was announced, the oldest first.
  const announcedAt = new Map<string, number>()
  const notices = createBatcher<string, void>({ flush: send, bytes: () => HINT_BYTES })

  async function send(ids: readonly string[]): Promise<readonly void[]> {
    await lane().run(announceEnds, { ids: toPlainArrayLiteral(ids) })
    return ids.map(() => undefined)
  }

  return {
    onHint(hint) {
      if (hint.type !== 'wait' || !isId(hint.id)) return
      announcedAt.delete(hint.id)
      announcedAt.set(hint.id, clock.now())
      const [oldest] = announcedAt.keys()
      if (announcedAt.size > MAX_ANNOUNCEMENTS && oldest !== undefined) announcedAt.delete(oldest)
    },
    settled(id) {
      const at = announcedAt.get(id)
      if (at === undefined) return
      if (clock.now() - at > ANNOUNCEMENT_TTL_MS) announcedAt.delete(id)
      else notices.add(id).catch(onFailure)
    },
    idle: notices.idle,
  }
}

import { noticeChannel } from '../../src/core/contracts/telemetry.ts'

/** The notices that the clients of a schema published, in order, without the starts and stops of workers. */
export interface Notices extends Disposable {
  readonly messages: readonly string[]
  /** The facts of each, in the same order. */
  readonly facts: readonly Readonly<Record<string, unknown>>[]
}

const WORKER_LIFECYCLE = new Set([
  'a worker has started',
  'a worker waits for its running jobs',
  'a worker has stopped',
])

export function notices(schema: string): Notices {
  const messages: string[] = []
  const facts: Readonly<Record<string, unknown>>[] = []
  const listener = (notice: unknown): void => {
    if (!isNotice(notice) || notice.origin.schema !== schema) return
    if (WORKER_LIFECYCLE.has(notice.message)) return
    messages.push(notice.message)
    facts.push(notice.facts)
  }
  noticeChannel.subscribe(listener)
  return {
    messages,
    facts,
    [Symbol.dispose]() {
      noticeChannel.unsubscribe(listener)
    },
  }
}

interface NoticeOf {
  readonly origin: { readonly schema: string }
  readonly message: string
  readonly facts: Readonly<Record<string, unknown>>
}

function isNotice(notice: unknown): notice is NoticeOf {
  return typeof notice === 'object' && notice !== null && 'origin' in notice && 'message' in notice
}

import type { RepositoryRow, SenderRow, TotalsRow, Totals } from './evidence.ts'
import type { Delivery } from './payloads.ts'

/**
 * Computes the sums again, only from the bodies of the webhooks. It uses no table, no job and no code
 * of the handlers, so a bug in these shows as a difference.
 */
export interface Recount {
  readonly repositories: ReadonlyMap<string, RepositoryRow>
  readonly senders: ReadonlyMap<string, SenderRow>
  readonly events: ReadonlyMap<string, TotalsRow>
  /** The webhooks that cannot be processed, however often they are retried. */
  readonly unprocessable: ReadonlySet<string>
}

export function recount(deliveries: readonly Delivery[]): Recount {
  const repositories = new Map<string, RepositoryRow>()
  const senders = new Map<string, SenderRow>()
  const events = new Map<string, TotalsRow>()
  const unprocessable = new Set<string>()
  for (const { id, event, body } of deliveries) {
    const webhook = parse(body)
    if (event === 'ping' && webhook.hook?.type === 'Organization') {
      unprocessable.add(id)
      continue
    }
    countRepository(repositories, event, webhook)
    countSender(senders, webhook)
    countEvent(events, event, webhook)
  }
  return { repositories, senders, events, unprocessable }
}

interface Webhook {
  readonly action?: string
  readonly repository?: { readonly full_name: string }
  readonly organization?: { readonly login: string }
  readonly sender?: { readonly login: string; readonly type: string }
  readonly hook?: { readonly type: string }
  readonly commits?: readonly object[]
}

const COMMENTS = new Set([
  'commit_comment',
  'discussion_comment',
  'issue_comment',
  'pull_request_review_comment',
])

/** Parses a body. */
function parse(body: string): Webhook {
  const webhook: Webhook = JSON.parse(body)
  return webhook
}

function countRepository(
  repositories: Map<string, RepositoryRow>,
  event: string,
  webhook: Webhook,
): void {
  const name = webhook.repository?.full_name ?? webhook.organization?.login
  if (name === undefined) return
  const before = repositories.get(name) ?? { deliveries: 0, commits: 0, comments: 0 }
  repositories.set(name, { name, ...added(before, event, webhook) })
}

function countEvent(events: Map<string, TotalsRow>, event: string, webhook: Webhook): void {
  const before = events.get(event) ?? { deliveries: 0, commits: 0, comments: 0 }
  events.set(event, { event, ...added(before, event, webhook) })
}

function added(
  { deliveries, commits, comments }: Totals,
  event: string,
  webhook: Pick<Webhook, 'action' | 'commits'>,
): Totals {
  const isComment = COMMENTS.has(event) && webhook.action === 'created'
  return {
    deliveries: deliveries + 1,
    commits: commits + (webhook.commits?.length ?? 0),
    comments: comments + (isComment ? 1 : 0),
  }
}

function countSender(senders: Map<string, SenderRow>, { sender }: Webhook): void {
  if (sender === undefined) return
  const { login, type } = sender
  const before = senders.get(login)?.deliveries ?? 0
  senders.set(login, { login, type, deliveries: before + 1 })
}

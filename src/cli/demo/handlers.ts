import { defineHandlers, GiveUp, RetryIn } from '../../index.ts'
import type { Handlers, Run, Transaction } from '../../index.ts'
import { activityOf } from './activity.ts'
import type { Activity } from './activity.ts'
import type { GitHub } from './github.ts'
import { jsonAt, numberAt, stringAt } from './json-at.ts'
import type { WebhookInput, WebhookKind } from './kinds.ts'
import type { Payload } from './payloads.ts'

/** The dependencies of the handlers. They are passed as arguments. */
export interface Services {
  readonly github: GitHub
  /** Stores the result of a webhook, in the transaction of the run. */
  readonly record: (processed: ProcessedWebhook, transaction: Transaction) => Promise<void>
}

export interface ProcessedWebhook {
  readonly delivery: string
  readonly event: string
  readonly activity: Activity
}

/** The handlers for all kinds. All events are processed in the same way. */
export function webhookHandlers(
  kinds: ReadonlyMap<string, WebhookKind>,
  services: Services,
): Handlers<string> {
  let handlers: Handlers<string> = defineHandlers()
  for (const [event, kind] of kinds) {
    handlers = handlers.handle(kind, (input, run) =>
      processWebhook(event, input, { run, ...services }),
    )
  }
  return handlers
}

interface Context extends Services {
  readonly run: Run<WebhookKind>
}

async function processWebhook(event: string, input: WebhookInput, context: Context): Promise<void> {
  const { delivery, payload } = input
  const { run, github, record } = context
  rejectOrganizationHooks(event, payload)
  await awaitMergeability(input, context)
  const activity = activityOf(event, payload)
  if (activity.sender !== null) await github.hasAccount(activity.sender, run.signal)
  run.note(activity.headline)
  await run.transaction((transaction) => record({ delivery, event, activity }, transaction))
}

// GitHub sends a ping for each new hook. This application serves no hooks of organizations. A retry
// would not help, and a person should look at it.
function rejectOrganizationHooks(event: string, payload: Payload): void {
  if (event !== 'ping' || stringAt(payload, 'hook', 'type') !== 'Organization') return
  const hook = numberAt(payload, 'hook', 'id')
  throw new GiveUp(
    `hook ${hook} belongs to an organization; this application serves only repositories`,
  )
}

async function awaitMergeability(input: WebhookInput, { run, github }: Context): Promise<void> {
  const { delivery, payload } = input
  const pull = stringAt(payload, 'pull_request', 'url')
  if (pull === undefined || jsonAt(payload, ['pull_request', 'mergeable']) !== null) return
  if ((await github.isMergeable(pull, delivery, run.signal)) !== null) return
  const number = numberAt(payload, 'pull_request', 'number')
  throw new RetryIn('300ms', `GitHub does not know yet whether #${number} can be merged`)
}

import { createBackgroundLoop } from '../../core/async/background-loop.ts'
import type { Executor } from '../../database/connections/executor.ts'
import { declarationOf } from '../../jobs/define/declaration.ts'
import { definitionOf } from '../../jobs/define/definition.ts'
import type { JobKind } from '../../jobs/define/kind.ts'
import { publishKinds } from '../../jobs/kinds/kind-statements.ts'
import { outboxRuleOf } from '../../outbox/outbox.ts'

/** Stores the declarations of a process, and reports that it still has them. */
export interface KindPublisher {
  /** Resolves when the first report was tried. */
  tried(): Promise<void>
  run(): Promise<void>
  /** Withdraws the declarations. `run` resolves afterwards. */
  stop(): void
}

export interface KindPublisherOptions {
  readonly worker: string
  readonly executor: Executor
  readonly kinds: readonly JobKind[]
  readonly onFailure: (error: unknown) => void
}

export function createKindPublisher(options: KindPublisherOptions): KindPublisher {
  const { worker, executor, kinds, onFailure } = options
  const own = Object.fromEntries(
    kinds.map((kind) => [kind.name, declarationOf(definitionOf(kind), outboxRuleOf(kind))]),
  )
  async function send(declared: object): Promise<void> {
    const params = { worker, declarations: JSON.stringify(declared), is_one_off: false }
    await executor.lane('claim').run(publishKinds, params).catch(onFailure)
  }
  let sending = Promise.resolve()
  const loop = createBackgroundLoop(executor.clock, async () => {
    sending = send(own)
    await sending
    return 30_000
  })
  return { tried: () => sending, run: () => loop.run().then(() => send({})), stop: loop.stop }
}

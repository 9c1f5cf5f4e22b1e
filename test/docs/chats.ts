import type { Mill, Run, Worker } from 'millrace'
import type { Sql } from 'postgres'
import { loadCode } from './crashes/load.ts'
import type { Workflow } from './crashes/scenario.ts'
import { SIGNALS_PAGE } from './reviews.ts'

export interface ChatEffects {
  /** Replaces the recipe's 30 minutes. */
  readonly idleMs: number
  readonly answer: (message: { room: string; text: string }, key: string) => unknown
  readonly close: (room: string, key: string) => unknown
}

const RECIPE = [SIGNALS_PAGE, '.handle(chat'] as const

/** Adds the handler of the guide's chat to the worker. */
export function handleChats(worker: Worker, { idleMs, answer, close }: ChatEffects): void {
  const withTiming = (run: Run<Workflow>) => ({
    step: run.step.bind(run),
    restart: run.restart.bind(run),
    receive: (name: string, signals: [string], { timeout }: { timeout: unknown }) =>
      run.receive(name, signals, { timeout: timeout === 0 ? 0 : idleMs }),
  })
  const defineHandlers = () => ({
    handle: (kind: Workflow, handler: (input: unknown, run: object) => Promise<void>) =>
      worker.handle(kind, (input, run) => handler(input, withTiming(run))),
  })
  loadCode(RECIPE, { defineHandlers, answer, close }).handlers()
}

export function loadPost(
  mill: Pick<Mill, 'in'>,
  sql: Sql,
): (room: string, text: string) => Promise<void> {
  return loadCode(RECIPE, { mill, sql }).get('post')
}

import { defineHandlers } from 'millrace'
import type { Handlers, Run } from 'millrace'
import { replayJob, testMill } from 'millrace/testing'
import type { ReplayReport, TestMill } from 'millrace/testing'
import { poolOfFile } from '../support/file-database.ts'
import { child, flow } from './flows.ts'
import type { Flow } from './flows.ts'

/** One version of the handler. `step` runs a step that adds its name to the effects. */
export type Release = (run: Run<Flow>, step: (name: string) => Promise<unknown>) => unknown

/** One job, and the releases that run it. */
export interface Deploys extends AsyncDisposable {
  readonly mill: TestMill
  readonly id: string
  /** The names of the executed steps, and the inputs of the executed children. */
  readonly effects: unknown[]
  readonly warnings: string[]
  /** Sends the signal, and runs the job until it waits or ends. Returns its result, or else its state. */
  run(release: Release, signal?: 'go' | 'other' | `go:${number}`): Promise<unknown>
  replay(release: Release): Promise<ReplayReport>
}

export async function deploys(): Promise<Deploys> {
  const effects: unknown[] = []
  const warnings: string[] = []
  const warn = (...parts: unknown[]): void => void warnings.push(JSON.stringify(parts))
  const logger = { debug() {}, info() {}, warn, error() {} }
  const mill = await testMill({ database: await poolOfFile(), logger })
  const { id } = await mill.enqueue(flow)
  const handlersOf = (release: Release): Handlers<string> =>
    defineHandlers()
      .handle(child, (input) => (effects.push(input), input))
      .handle(flow, (_, run) => release(run, (name) => run.step(name, () => effects.push(name))))
  return {
    mill,
    id,
    effects,
    warnings,
    async run(release, signal) {
      if (signal !== undefined) await mill.signal(flow, id, signal, null)
      await mill.drain(handlersOf(release), { for: '1s' })
      const job = await mill.jobs.get(id)
      return job?.state === 'completed' ? job.result : job?.state
    },
    replay: (release) => replayJob(mill, id, { handlers: handlersOf(release) }),
    [Symbol.asyncDispose]: () => mill.close(),
  }
}

/** Waits for the signal `go` after the release, and then returns its value. */
export const thenWait =
  (release: Release): Release =>
  async (run, step) => {
    const value = await release(run, step)
    await run.waitFor('go')
    return value
  }

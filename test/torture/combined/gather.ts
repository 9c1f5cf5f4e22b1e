import { setTimeout as pause } from 'node:timers/promises'
import { GiveUp } from 'millrace'
import type { CallOptions, Worker } from 'millrace'
import type { Attempt } from './attempt.ts'
import { child, GATHERED } from './kinds.ts'
import type { SharedLog } from './log.ts'
import { childKeyOf } from './refusals.ts'

export function handleChildren(worker: Worker, log: SharedLog): void {
  worker.handle(child, async ({ trial, fails, emits, gathered, isMistake }, run) => {
    log.of(trial).emit({ what: 'child-started', group: run.group ?? null, isMistake })
    // The first child ends last, so neither the order of the endings nor an early failure can pass.
    if (gathered?.index === 0) await pause(200)
    if (gathered !== undefined) log.of(trial).emit({ what: 'child-ending', ...gathered })
    if (fails) throw new GiveUp('out of stock')
    if (emits) run.emit({ text: 'child' })
    return gathered && `page ${gathered.index}`
  })
}

/** The second child fails, except with `gathered-children`. */
export async function gatherChildren(attempt: Attempt, options: CallOptions): Promise<void> {
  const { trial, run, id, emit } = attempt
  if (run === undefined) return
  const inputs = GATHERED.map((index) => ({
    trial: trial.name,
    fails: index === 1 && trial.workflow !== 'gathered-children',
    emits: index === 0 && trial.output !== 'none',
    gathered: { parent: id, index },
    ...childKeyOf(attempt).keyed,
  }))
  async function read<T>(items: AsyncIterable<T>, textOf: (item: T) => string): Promise<void> {
    const values = await run?.step('read', async () => {
      const texts: string[] = []
      for await (const item of items) texts.push(textOf(item))
      return texts
    })
    emit({ what: 'gathered', values: values ?? [] })
  }
  if (trial.workflow === 'settled-children') {
    const outcomes = await run.gather(child, inputs, { ...options, settled: true })
    return read(outcomes, (each) =>
      each.state === 'completed' ? String(each.result) : `${each.state}: ${each.error?.message}`,
    )
  }
  try {
    await read(await run.gather(child, inputs, options), String)
  } catch (error) {
    if (!(error instanceof GiveUp)) throw error
    emit({ what: 'caught' })
  }
}

import { defineHandlers, defineJob, typed } from '../../src/index.ts'
import type { Handlers, JobKind } from '../../src/index.ts'
import { testMill } from '../../src/testing/index.ts'
import type { RunReport, TestMill } from '../../src/testing/index.ts'
import { databaseOfFile } from '../support/file-database.ts'
import { NOON } from '../support/mill.ts'

type Kind<Name extends string> = JobKind<{
  name: Name
  input: string
  parsed: string
  carry: undefined
  result: unknown
}>

export const welcome: Kind<'welcome'> = defineJob('welcome', {
  input: typed<string>(),
  retry: { failures: 3, backoff: { type: 'fixed', base: '10m', jitter: 0 } },
})
export const remind: Kind<'remind'> = defineJob('remind', { input: typed<string>() })

/** A welcome to "busy" fails once, one to "broken" always. */
export const handlers: Handlers<'welcome' | 'remind'> = defineHandlers()
  .handle(welcome, async (name, run) => {
    await run.enqueue(remind, name, { delay: '1d' })
    if (name === 'broken' || (name === 'busy' && run.number === 1)) throw new Error('no mail')
    run.note(`sent to ${name}`)
  })
  .handle(remind, () => {})

export const now: Date = new Date(NOON)

export function afterMinutes(minutes: number): Date {
  return new Date(NOON + minutes * 60_000)
}

export const ENVIRONMENTS: readonly (readonly [string, () => Promise<TestMill>])[] = [
  ['embedded', () => testMill({ now })],
  ['on a server', async () => testMill({ now, database: await databaseOfFile() })],
]

/** Each run as its minute, input and outcome. */
export function linesOf(runs: readonly RunReport[]): readonly string[] {
  return runs.map(
    ({ at, input, outcome }) => `${(at.getTime() - NOON) / 60_000} ${String(input)} ${outcome}`,
  )
}

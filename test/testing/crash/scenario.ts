import { expect } from 'vitest'
import { fakeService } from '../../support/fake-service.ts'
import type { FakeService } from '../../support/fake-service.ts'
import { defineHandlers, defineJob, typed } from '../../../src/index.ts'
import type { JobKind, Run } from '../../../src/index.ts'
import type { CrashMill } from '../../../src/testing/index.ts'

interface Types<Name, Input, Carry> {
  name: Name
  input: Input
  parsed: Input
  carry: Carry
  result: unknown
}

export const job: JobKind<Types<'job', undefined, { row: number }>> = defineJob('job', {
  carry: { row: 0 },
})
export const mail: JobKind<Types<'mail', string, undefined>> = defineJob('mail', {
  input: typed<string>(),
})

export type JobHandler = (
  run: Run<typeof job>,
  world: {
    readonly mill: CrashMill
    readonly api: FakeService<string>
    readonly flags: Set<string>
  },
) => Promise<unknown>

/** Runs one job, and expects it to complete. `expected`: its effects, and then the pending mails. */
export function scenarioOf(handler: JobHandler, expected: readonly string[] = []) {
  return async (mill: CrashMill): Promise<void> => {
    const world = { mill, api: fakeService<string>('api'), flags: new Set<string>() }
    const handlers = defineHandlers().handle(job, async (_input, run) => {
      await handler(run, world)
    })
    const { id } = await mill.enqueue(job)
    await mill.drain(handlers, { for: '3d' })
    expect([...world.api.applied, ...(await mill.enqueued(mail))]).toEqual(expected)
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed' })
  }
}

import { expect, test } from 'vitest'
import { runChannel, statementChannel } from '../../src/core/contracts/telemetry.ts'
import { defineJob } from '../../src/index.ts'
import { setup } from '../support/mill.ts'

const visit = defineJob('visit')

test.each(['start', 'end', 'asyncStart', 'asyncEnd'] as const)(
  'a subscriber to %s alone gets statements and runs',
  async (event) => {
    await using t = await setup()
    const received = new Set<string>()
    const listener = (message: unknown): void => {
      const { origin, statement, kind } = Object(message)
      if (origin?.schema === t.schema) received.add(statement === undefined ? kind : 'a statement')
    }
    for (const channel of [runChannel, statementChannel]) channel[event].subscribe(listener)
    try {
      const worker = t.mill.worker().handle(visit, () => undefined)
      await worker.start()
      const { id } = await t.mill.enqueue(visit)
      await t.mill.jobs.wait(id)
      await worker.stop()
    } finally {
      for (const channel of [runChannel, statementChannel]) channel[event].unsubscribe(listener)
    }
    expect([...received].toSorted()).toEqual(['a statement', 'visit'])
  },
)

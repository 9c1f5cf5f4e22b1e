import { defineJob, defineOutbox, RateLimited, typed } from '../../../../src/index.ts'
import type { Scenarios } from './scenario.ts'

const limited = defineJob('limited', {
  input: typed<string>(),
  queue: 'limited',
  cost: 2,
  limits: {
    concurrency: 3,
    rate: { limit: 100, per: '1s' },
    perGroup: { concurrency: 1, rate: { limit: 10, per: '1s' } },
  },
})

const order = defineJob('order', {
  input: typed<string>(),
  queue: 'orders',
  group: 'large',
  limits: {
    counts: 'jobs',
    concurrency: 2,
    perGroup: { concurrency: 1, rates: [{ limit: 10, per: '1s', counts: 'runs' }] },
  },
})

// Too long for the response of a limited claim.
const LONG_TEXT = 'x'.repeat(80_000)

export const LIMIT_SCENARIOS: Scenarios = {
  async 'a backlog in a serial group'({ mill, drained }) {
    const limits = { perGroup: { concurrency: 1 } }
    const kind = defineJob('limited', { queue: 'limited', group: 'large', limits })
    await mill.enqueueMany(kind, [undefined, undefined, undefined])
    await mill
      .worker()
      .handle(kind, () => undefined)
      .start()
    await drained()
  },
  async 'an outbox key in a queue that limits its groups'({ mill, advance, drained }) {
    const outbox = defineOutbox('message', {
      message: typed<string>(),
      key: () => 'key 1',
      onDead: 'continue',
      queue: 'webhooks',
    })
    await mill.queues.limit('webhooks', { perGroup: { concurrency: 1 } })
    for (const text of ['a', 'b']) await mill.send(outbox, text)
    await advance(1_000)
    await mill
      .worker()
      .deliver(outbox, () => undefined)
      .start()
    await drained()
  },
  async 'a worker on a queue with priority before groups'({ mill, drained }) {
    const kind = defineJob('limited', {
      queue: 'limited',
      limits: { turns: { priorityFirst: true } },
    })
    await mill
      .worker()
      .handle(kind, () => undefined)
      .start()
    await mill.enqueue(kind, undefined, { group: 'large' })
    await drained()
  },
  async 'an expensive job that waits for a full group'({ mill, clock, drained }) {
    const kind = defineJob('limited', {
      queue: 'limited',
      limits: {
        turns: { by: 'cost' },
        rate: { limit: 10, per: '1s' },
        perGroup: { concurrency: 1 },
      },
    })
    await mill.enqueueMany(kind, [undefined, undefined], { group: 'large', cost: 9 })
    await mill.enqueueMany(kind, [undefined, undefined, undefined], { group: 'small' })
    await mill
      .worker()
      .handle(kind, async (_, run) => {
        if (run.group === 'small') await new Promise<void>((end) => void clock.after(3_000, end))
      })
      .start()
    await drained()
  },
  async 'a worker on a limited queue with groups'({ mill, drained, advance }) {
    for (const group of ['large', 'small', undefined])
      await mill.enqueueMany(limited, ['a', 'b', 'hold', LONG_TEXT], { group })
    await mill
      .worker()
      .handle(limited, (text, run) => {
        if (text === 'hold' && run.number === 1) throw new RateLimited('1s')
      })
      .start()
    await drained()
    await advance(30_000)
  },

  async 'workflows under limits that count jobs'({ mill, drained }) {
    await mill.enqueueMany(order, ['parent', 'other'])
    await mill
      .worker()
      .handle(order, async (role, run) => {
        if (role === 'parent') await run.call(order, 'child')
      })
      .start()
    await drained()
  },

  async 'a job in the former queue of its kind'({ mill, settled }) {
    const { id } = await mill.enqueue(defineJob(limited.name))
    await settled(
      mill
        .worker()
        .handle(limited, () => undefined)
        .run({ until: 'idle' }),
    )
    await mill.jobs.cancel(id)
  },

  async 'a job without the options of its kind'({ mill, drained }) {
    await mill.enqueue(defineJob('bare'))
    await mill
      .worker()
      .handle(defineJob('bare', { priority: 1 }), () => undefined)
      .start()
    await drained()
  },

  async 'a worker that runs until a held group is all that is left'({ mill, settled }) {
    await mill.enqueue(limited, 'hold', { group: 'small' })
    await mill.enqueue(limited, 'a', { group: 'small' })
    await settled(
      mill
        .worker({ concurrency: 1 })
        .handle(limited, () => {
          throw new RateLimited('1h')
        })
        .run({ until: 'idle' }),
    )
  },
}

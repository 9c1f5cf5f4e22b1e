// @module-tag slow
import { randomUUID } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { fakeService } from '../../support/fake-service.ts'
import { defineHandlers, defineJob, GiveUp, typed } from '../../../src/index.ts'
import type { Run } from '../../../src/index.ts'
import { crashPoint, crashTest } from '../../../src/testing/index.ts'
import type { CrashFault, CrashScenario } from '../../../src/testing/index.ts'
import { job, mail, scenarioOf } from './scenario.ts'

const ROWS = ['row 0', 'row 1']
const DAY_MS = 86_400_000
const chat = defineJob('chat', { output: typed<string>(), result: typed<string>() })

type Ask = (signal?: AbortSignal) => Promise<string>

/** Its model responds differently each time, and ends quietly at an abort, as SDKs do. */
function chatScenario(
  handler: (run: Run<typeof chat>, ask: Ask) => Promise<string>,
): CrashScenario {
  return async (mill) => {
    let calls = 0
    const handlers = defineHandlers().handle(chat, (_input, run) =>
      handler(run, async (signal) => {
        calls += 1
        let text = ''
        for (const token of [calls === 1 ? 'Yes' : 'No', '.']) {
          await crashPoint('token')
          if (signal?.aborted === true) break
          run.emit(token)
          text += token
        }
        return text
      }),
    )
    const { id } = await mill.enqueue(chat)
    const [report] = await mill.drain(handlers)
    expect(report?.result).toMatch(/\.$/)
    let shown: { segment: string; index: number; data: unknown }[] = []
    for await (const event of mill.jobs.follow(chat, id)) {
      if (event.type === 'data') shown.push(event)
      if (event.type === 'reset')
        shown = shown.filter(
          ({ segment, index }) => segment !== event.segment || index < event.from,
        )
    }
    expect(shown.map(({ data }) => data).join('')).toBe(report?.result)
  }
}

// Each passes an ordinary test, and is listed under a fault that exposes it.
const WRONG: Record<Exclude<CrashFault, 'race' | 'sql-error'>, Record<string, CrashScenario>> = {
  crash: {
    'an effect outside a step': scenarioOf(
      async (run, { api }) => {
        await api('mail')
        await run.step('pay', (key) => api('charge', key))
      },
      ['mail', 'charge'],
    ),
    'a key that is created outside a step': scenarioOf(
      (run, { api }) => {
        const key = randomUUID()
        return run.step('pay', () => api('charge', key))
      },
      ['charge'],
    ),
    'a random step name': scenarioOf(
      (run, { api }) => run.step(randomUUID(), (key) => api('charge', key)),
      ['charge'],
    ),
    'a variable that a step sets': scenarioOf(
      async (run, { api }) => {
        let parcel = 0
        await run.step('find', () => (parcel = 7))
        await run.step('ship', (key) => api(`ship ${parcel}`, key))
      },
      ['ship 7'],
    ),
    'a branch on state that a step changes': scenarioOf(
      async (run, { api }) => {
        if (api.applied.includes('charge')) return
        await run.step('pay', (key) => api('charge', key))
        await run.step('ship', (key) => api('ship', key))
      },
      ['charge', 'ship'],
    ),
    'a checkpoint before the work': scenarioOf(async (run, { api }) => {
      for (const row of ROWS.slice(run.carry.row)) {
        run.carry.row += 1
        await run.checkpoint()
        await api(row, row)
      }
    }, ROWS),
    'mill.enqueue in a handler': scenarioOf((_run, { mill }) => mill.enqueue(mail, 'a'), ['a']),
    'an effect after run.transaction': scenarioOf(
      async (run, { api }) => {
        await run.transaction((tx) => tx.query('select').then(() => undefined))
        await api('mail', run.id)
      },
      ['mail'],
    ),
    'a flag that finally clears': scenarioOf(
      async (run, { api, flags }) => {
        if (flags.has('busy')) return
        flags.add('busy')
        await api('sync', run.id).finally(() => flags.delete('busy'))
      },
      ['sync'],
    ),
    'a write outside a transaction': async (mill) => {
      await mill.query('create table ledger (cents int)')
      await scenarioOf(() => mill.query('insert into ledger values (5)'))(mill)
      expect((await mill.query('select * from ledger')).rows).toHaveLength(1)
    },
    'an emit outside a step': chatScenario(async (run, ask) => {
      const text = await ask()
      return run.step('save', () => text)
    }),
  },
  deploy: {
    'a return after an abort': chatScenario((run, ask) => run.step('ask', () => ask(run.signal))),
  },
  error: {
    'a step without an idempotency key': scenarioOf(
      (run, { api }) => run.step('pay', () => api('charge')),
      ['charge'],
    ),
    'a carry that advances before the work': scenarioOf(async (run, { api }) => {
      for (const row of ROWS.slice(run.carry.row)) {
        run.carry.row += 1
        await api(row, row)
        await run.checkpoint()
      }
    }, ROWS),
  },
  clock: {
    'a deadline that is checked outside steps': scenarioOf(async (run) => {
      if (Date.now() > run.createdAt.getTime() + DAY_MS) throw new GiveUp('too late to start')
      await run.sleep('due', '2d')
    }),
  },
}

const RIGHT: Record<string, CrashScenario> = {
  'parallel steps': scenarioOf(
    (run, { api }) => Promise.all(ROWS.map((row) => run.step(row, (key) => api('sent', key)))),
    ['sent', 'sent'],
  ),
  'checkpoints after the work': scenarioOf(async (run, { api }) => {
    for (const row of ROWS.slice(run.carry.row)) {
      await api(row, row)
      run.carry.row += 1
      await run.checkpoint()
    }
  }, ROWS),
  'named follow-ups': scenarioOf(async (run) => {
    for (const row of ROWS.slice(run.carry.row)) {
      await run.enqueue(mail, row, { name: row })
      run.carry.row += 1
      await run.checkpoint()
    }
  }, ROWS),
  'transactions around a sleep': scenarioOf(
    async (run) => {
      await run.transaction('book', async (tx) => void (await tx.enqueue(mail, 'a')))
      await run.sleep('due', new Date(run.createdAt.getTime() + DAY_MS))
      await run.transaction('tell', async (tx) => void (await tx.enqueue(mail, 'b')))
    },
    ['a', 'b'],
  ),
  'live output in a step': chatScenario((run, ask) =>
    run.step('ask', async (_key, { signal }) => {
      const text = await ask(signal)
      signal.throwIfAborted()
      return text
    }),
  ),
  'a lock in a step': scenarioOf(
    (run, { api, mill }) =>
      run.step('sync', (key) =>
        mill.withLock('sync', { ttl: '30s', wait: '5m' }, () => api('sync', key)),
      ),
    ['sync'],
  ),
  'a child job': async (mill) => {
    const send = fakeService<string>('send')
    const handlers = defineHandlers()
      .handle(job, (_input, run) => run.call(mail, 'a', { name: 'mail' }))
      .handle(mail, (text, run) => send(text, run.id))
    await mill.enqueue(job)
    await mill.drain(handlers)
    expect(send.applied).toEqual(['a'])
    await mill.assertNoLeaks()
  },
  'an at-most-once step': async (mill) => {
    const pay = fakeService<number>('pay')
    await mill.enqueue(job)
    const runs = await mill.drain(
      defineHandlers().handle(job, (_input, run) =>
        run.step('pay', () => pay(5), { atMostOnce: true }),
      ),
    )
    expect(['completed 1', 'dead 0', 'dead 1']).toContain(
      `${runs.at(-1)?.outcome} ${pay.applied.length}`,
    )
  },
}

describe('handlers', { timeout: 120_000 }, () => {
  describe.each(['crash', 'deploy', 'error', 'clock'] as const)('the fault %s', (fault) => {
    test.each(Object.entries(WRONG[fault]))('exposes %s', async (_name, scenario) => {
      await expect(
        crashTest(scenario, { faults: [fault], abort: 'at-stop' }),
      ).rejects.toMatchObject({
        reason: 'assertion',
        caseId: expect.stringContaining(fault),
      })
    })
  })

  test.each(Object.entries(RIGHT))('no fault breaks %s', async (_name, scenario) => {
    expect((await crashTest(scenario, { abort: 'at-stop' })).cases).toBeGreaterThanOrEqual(10)
  })
})

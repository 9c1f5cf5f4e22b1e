import { expect, test } from 'vitest'
import { gate } from '../../support/gate.ts'
import { complete, mail } from './campaign.ts'
import type { Campaign } from './campaign.ts'

const ONE_ATTEMPT = { retry: { failures: 1 } }

test.each(['an error', 'a checkpoint and an error', 'a timeout'])(
  'after %s in a transaction, the next run repeats its work',
  async (cause) => {
    const { mails } = await complete((run, { clock }) => {
      const { carry } = run
      return run.transaction(async (tx) => {
        for (; carry.next < 3; carry.next += 1) {
          await tx.enqueue(mail, carry.next)
          if (run.number > 1 || carry.next < 2) continue
          if (cause === 'a timeout') await new Promise(() => clock.advance(5_000))
          if (cause !== 'an error') await run.checkpoint()
          throw new Error('try again')
        }
      })
    })
    expect(mails).toEqual([0, 1, 2])
  },
)

test('a rollback undoes only what happened inside the transaction', async () => {
  const { mails } = await complete(async (run) => {
    const { carry } = run
    await run.enqueue(mail, 'before', { name: 'before' })
    carry.next = 1
    const rolledBack = run.transaction(async () => {
      await run.enqueue(mail, 'inside', { name: 'result' })
      carry.next = 2
      run.carry = { next: 3 }
      throw new Error('no')
    })
    await rolledBack.catch(() => run.enqueue(mail, [carry, run.carry], { name: 'result' }))
  })
  expect(mails).toEqual(['before', [{ next: 1 }, { next: 1 }]])
})

test('the next attempt of a transactional step starts with the same carry', async () => {
  const { mails } = await complete((run) =>
    run.transaction('book', async (tx) => {
      await tx.enqueue(mail, (run.carry.next += 1))
      if (run.number === 1) throw new Error('try again')
    }),
  )
  expect(mails).toEqual([1])
})

test('a rollback keeps the changes of parallel code', async () => {
  const [begun, changed] = [gate(), gate()]
  const { mails } = await complete(async (run) => {
    async function fail(): Promise<void> {
      begun.open()
      await changed.enter('')
      run.carry.next += 10
      throw new Error('no')
    }
    const failing = run.transaction('fails', fail, ONE_ATTEMPT)
    await begun.enter('')
    run.carry.next = 1
    changed.open()
    await failing.catch(() => run.enqueue(mail, run.carry.next, { name: 'mail' }))
  })
  expect(mails).toEqual([1])
})

test('a function that outlives its transaction cannot advance the carry', async () => {
  const [timedOut, changed] = [gate(), gate()]
  const { mails } = await complete(async (run, { clock }) => {
    async function hang(): Promise<void> {
      await run.history()
      clock.advance(1_000)
      await timedOut.enter('')
      run.carry.next += 1
      changed.open()
    }
    await run.transaction('hangs', hang, { ...ONE_ATTEMPT, timeout: '1s' }).catch(timedOut.open)
    await changed.enter('')
    await run.enqueue(mail, run.carry.next, { name: 'mail' })
  })
  expect(mails).toEqual([0])
})

const send = (run: Campaign) => run.enqueue(mail, 'sent', { name: 'mail' })

test('a synchronous function that returns nothing commits', async () => {
  // @ts-expect-error -- as JavaScript callers do
  const { mails } = await complete((run) => run.transaction(() => void send(run)))
  expect(mails).toEqual(['sent'])
})

test('a rollback undoes changes through a variable, although other code has read the carry', async () => {
  const [begun, read] = [gate(), gate()]
  const { mails } = await complete(async (run) => {
    const { carry } = run
    const failing = run.transaction(async () => {
      begun.open()
      await read.enter('')
      carry.next += 1
      throw new Error('no')
    })
    await begun.enter('')
    run.progress(run.carry.next)
    read.open()
    await failing.catch(() => run.enqueue(mail, run.carry.next, { name: 'mail' }))
  })
  expect(mails).toEqual([0])
})

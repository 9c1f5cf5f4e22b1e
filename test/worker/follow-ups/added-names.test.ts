import { describe, expect, test } from 'vitest'
import { complete, mail } from './campaign.ts'
import type { Campaign } from './campaign.ts'

describe.each(['adds', 'removes'])('a deploy after the first run %s the names', (change) => {
  function enqueue(run: Campaign, input: unknown, name: string): Promise<void> {
    const isNamed = change === 'adds' ? run.number > 1 : run.number === 1
    return run.enqueue(mail, input, isNamed ? { name } : {})
  }

  test.each(['wait', 'pause'])(
    'a call before a %s is written once',
    { tags: ['slow'] },
    async (end) => {
      const result = await complete(async (run) => {
        await enqueue(run, 'welcome', 'welcome')
        run.carry.next += 1
        await run.step('step', () => 1)
        if (end === 'wait') return run.sleep('sleep', '1s')
        return run.number < 3 && run.pause({ for: '1s' })
      })
      expect(result).toEqual({ mails: ['welcome'], isWarned: true })
    },
  )

  test('a loop writes one job for each item, even for equal items', async () => {
    const items = ['a', 'b', 'c', 'b', 'a']
    const { mails } = await complete(async (run) => {
      for (; run.carry.next < items.length; run.carry.next += 1) {
        await enqueue(run, items[run.carry.next], `item ${run.carry.next}`)
        if (run.number === 1 && run.carry.next === 2) throw new Error('interrupted')
      }
    })
    expect(mails).toEqual(items)
  })
})

test('equal calls stay distinct if one run makes them with and without a name', async () => {
  const result = await complete(async (run) => {
    if (run.carry.next === 0) await run.enqueue(mail, 'same')
    await run.enqueue(mail, 'same', { name: `attempt ${run.carry.next}` })
    if ((run.carry.next += 1) === 1) throw new Error('interrupted')
  })
  expect(result).toEqual({ mails: ['same', 'same', 'same'], isWarned: false })
})

import { expect } from 'vitest'
import { fakeService } from '../../support/fake-service.ts'
import { assertAtLeastOnce, fakePartner, finish } from './scenario.ts'
import type { Scenario } from './scenario.ts'

export const MIGRATION_SCENARIOS: readonly Scenario[] = [
  {
    title: 'the welcome is sent at least once, and the digest unless it fails',
    at: ['docs/guide/from-bullmq.md', '.handle(welcome'],
    abort: 'after-grace',
    async run(mill, load) {
      const sendWelcome = fakeService('sendWelcome')
      const sendDigest = fakeService('sendDigest')
      const code = load({ sendWelcome, sendDigest })
      await mill.enqueue(code.get('welcome'), { email: 'ada' })
      const { id } = await mill.enqueue(code.get('digest'), {})
      await mill.drain(code.handlers(), { for: '1h' })
      assertAtLeastOnce(sendWelcome.applied, ['ada'])
      // As in BullMQ, the digest is not retried after an error.
      const job = await mill.jobs.get(id)
      if (job?.state === 'dead') expect(job.reason).toBe('failed')
      else expect(sendDigest.applied).not.toHaveLength(0)
    },
  },
  {
    title: 'a rejected push is repeated',
    at: ['docs/guide/from-bullmq.md', '.handle(push'],
    async run(mill, load) {
      const { post, fetch } = fakePartner(429, 500)
      const code = load({ fetch })
      await mill.enqueue(code.get('push'), { url: '/crm' })
      await finish(mill, code.handlers())
      assertAtLeastOnce(post.applied, ['/crm'])
    },
  },
  {
    title: 'each mail is sent once',
    at: ['docs/guide/from-dbos-and-inngest.md', '.handle(signup'],
    async run(mill, load) {
      const send = fakeService('send')
      const code = load({
        sendMail: (template: string, _email: string, key: string) => send(template, key),
      })
      await mill.enqueue(code.get('signup'), { email: 'ada' })
      await finish(mill, code.handlers())
      expect(send.applied).toEqual(['welcome', 'tips'])
    },
  },
  {
    title: 'the amount is booked once, and the rest is built at least once',
    at: ['docs/guide/from-graphile-worker.md', '.handle(book'],
    abort: 'after-grace',
    async run(mill, load) {
      const buildIndex = fakeService('buildIndex')
      const addToLedger = fakeService('addToLedger')
      const buildReport = fakeService('buildReport')
      const code = load({ buildIndex, addToLedger, buildReport })
      await mill.enqueue(code.get('reindex'), { document: 'a' })
      await mill.enqueue(code.get('book'), { cents: 500 }, { group: 'account:7' })
      await mill.enqueue(code.get('report'), undefined)
      await finish(mill, code.handlers())
      expect(addToLedger.applied).toEqual([500])
      assertAtLeastOnce(buildIndex.applied, ['a'])
      expect(buildReport.applied).not.toHaveLength(0)
    },
  },
  {
    title: 'both kinds take effect at least once',
    at: ['docs/guide/from-pg-boss.md', '.handle(welcome'],
    abort: 'after-grace',
    async run(mill, load) {
      const sendWelcome = fakeService('sendWelcome')
      const buildReport = fakeService('buildReport')
      const code = load({ sendWelcome, buildReport })
      await mill.enqueue(code.get('welcome'), { email: 'ada' })
      await mill.enqueue(code.get('report'), { team: 'sales' })
      await finish(mill, code.handlers())
      assertAtLeastOnce(sendWelcome.applied, ['ada'])
      assertAtLeastOnce(buildReport.applied, ['sales'])
    },
  },
]

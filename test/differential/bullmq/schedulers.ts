import { defineHandlers, defineJob } from 'millrace'
import type { Scenario } from '../scenario.ts'
import { HOUR_MS, hoursUntil, MONDAY } from '../values.ts'
import type { BullmqSide } from './side.ts'

const job = defineJob('job')
const timezone = 'Europe/Berlin'
const PATTERNS = ['0 6 * * *', '30 */20 9-10 * * MON-FRI', '0 0 13 * 5', '0 12 L * *']

export const schedulers: readonly Scenario<BullmqSide>[] = [
  {
    title: 'a pattern with a time zone has the same next time',
    rows: ['a job scheduler'],
    async peer({ queue }) {
      const times = []
      for (const pattern of PATTERNS) {
        await queue.upsertJobScheduler(pattern, { pattern, tz: timezone, startDate: MONDAY })
        times.push(new Date((await queue.getJobScheduler(pattern)).next))
      }
      return times
    },
    async millrace({ frozen }) {
      const mill = await frozen()
      const times = []
      for (const cron of PATTERNS)
        times.push(
          (await mill.schedule('job', { cron, timezone, kind: job, overlap: 'allow' })).nextFireAt,
        )
      return times
    },
    same: ['01T05:00:00', '01T08:00:30', '04T23:00:00', '31T11:00:00'].map(
      (time) => new Date(`2035-01-${time}Z`),
    ),
  },
  {
    title: 'a scheduler creates no job while its last one waits',
    rows: ['a job scheduler'],
    async peer({ queue, logged }) {
      await queue.upsertJobScheduler('job', { every: 100 })
      await logged(0)
      return queue.getJobCountByTypes('waiting', 'delayed')
    },
    async millrace({ frozen }) {
      const mill = await frozen()
      await mill.schedule('job', { every: '1h', kind: job, overlap: 'skip' })
      await mill.drain(
        defineHandlers().handle(defineJob('other'), () => {}),
        { for: '7h' },
      )
      return (await mill.enqueued(job)).length
    },
    same: 1,
  },
  {
    title: 'an interval has its first job at once, and in Millrace after one interval',
    rows: ['a scheduler with `every`'],
    async peer({ queue }) {
      const first = await queue.upsertJobScheduler('job', { every: 5 * HOUR_MS })
      return hoursUntil(first.timestamp + (await queue.getJob(first.id)).delay)
    },
    async millrace({ mill }) {
      return hoursUntil(
        (await mill.schedule('job', { every: '5h', kind: job, overlap: 'allow' })).nextFireAt ?? 0,
      )
    },
    differs: { stated: 'The first job runs after one interval', peer: 0, millrace: 5 },
  },
]

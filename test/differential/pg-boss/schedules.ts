import { defineHandlers, defineJob } from 'millrace'
import type { CatchUp } from 'millrace'
import type { MillraceSide } from '../millrace-side.ts'
import type { Scenario } from '../scenario.ts'
import { HOUR_MS, input, MONDAY } from '../values.ts'
import type { PgBossSide } from './side.ts'

const job = defineJob('job', { input })
const timezone = 'Europe/Berlin'
const PATTERNS = ['0 6 * * *', '*/20 9-10 * * MON-FRI', '0 0 13 * 5', '0 12 L * *']

/** How many jobs a schedule for a quarter past each hour creates when the workers come back after `ms`. */
async function bossAfterOutage(
  { frozen }: PgBossSide,
  options: object,
  ms: number,
): Promise<number> {
  const { boss, clock } = await frozen({}, { schedule: true, cronMonitorIntervalSeconds: 1 })
  await boss.schedule('job', '15 * * * *', { name: 'a' }, options)
  await clock.tick(5_000)
  await clock.setTime(+MONDAY + ms)
  await clock.tick(10_000)
  return (await boss.findJobs('job')).length
}

async function millAfterOutage(
  { frozen }: MillraceSide,
  catchUp: CatchUp,
  ms: number,
): Promise<number> {
  const mill = await frozen()
  await mill.schedule('job', {
    cron: '15 * * * *',
    kind: job,
    overlap: 'allow',
    input: { name: 'a' },
    catchUp,
  })
  mill.advance(ms)
  return (await mill.drain(defineHandlers().handle(job, () => {}))).length
}

export const schedules: readonly Scenario<PgBossSide>[] = [
  {
    title: 'a cron pattern with a time zone has the same times',
    rows: ['`schedule`'],
    async peer({ start }) {
      const boss = await start()
      return PATTERNS.map((cron) =>
        boss.previewSchedule(cron, { tz: timezone, from: MONDAY, count: 3 }),
      )
    },
    async millrace({ frozen }) {
      const mill = await frozen()
      const times = []
      for (const cron of PATTERNS) {
        await mill.schedule('job', {
          cron,
          timezone,
          kind: job,
          overlap: 'allow',
          input: { name: 'a' },
        })
        times.push(await mill.schedules.next('job', 3))
      }
      return times
    },
    same: [
      ['01-01T05:00', '01-02T05:00', '01-03T05:00'],
      ['01-01T08:00', '01-01T08:20', '01-01T08:40'],
      ['01-04T23:00', '01-11T23:00', '01-12T23:00'],
      ['01-31T11:00', '02-28T11:00', '03-31T10:00'],
    ].map((times) => times.map((time) => new Date(`2035-${time}Z`))),
  },
  {
    title: 'by default a schedule skips the times that it missed',
    rows: ["`missed: 'skip'` (default), `'once'`"],
    peer: (side) => bossAfterOutage(side, {}, 3.5 * HOUR_MS),
    millrace: (side) => millAfterOutage(side, 'skip', 3.5 * HOUR_MS),
    same: 0,
  },
  {
    title: "missed: 'once' creates one job for all the times that were missed",
    rows: ["`missed: 'skip'` (default), `'once'`"],
    peer: (side) => bossAfterOutage(side, { missed: 'once' }, 3.5 * HOUR_MS),
    millrace: (side) => millAfterOutage(side, 'last', 3.5 * HOUR_MS),
    same: 1,
  },
  {
    title: 'a time that is half a minute old still gets its job',
    rows: ["`missed: 'skip'` (default), `'once'`"],
    peer: (side) => bossAfterOutage(side, {}, 15.5 * 60_000),
    millrace: (side) => millAfterOutage(side, 'skip', 15.5 * 60_000),
    same: 1,
  },
]

import { defineHandlers, defineJob } from 'millrace'
import type { CatchUp } from 'millrace'
import { runSql } from '../../support/sql.ts'
import type { MillraceSide } from '../millrace-side.ts'
import type { Observer } from '../observer.ts'
import type { Scenario } from '../scenario.ts'
import { HOUR_MS, inHours, MONDAY } from '../values.ts'
import type { GraphileSide } from './side.ts'

const job = defineJob('job')
const PATTERNS = ['0 6 * * *', '*/20 9-10 * * 1-5', '0 0 13 * 5']

// Half an hour from now, so that no time of the schedule comes during a scenario.
const hourly = (): string => `${(new Date().getUTCMinutes() + 30) % 60} * * * *`
const hoursAgo = (time: Date): number => Math.floor((Date.now() - +time) / HOUR_MS)

/** For which hours an hourly item gets a job after ten hours without a worker. */
async function graphileAfterOutage(
  { url, run, log, logged }: GraphileSide & Observer,
  options: string,
  count: number,
): Promise<unknown[]> {
  await runSql(
    url,
    "insert into graphile_worker._private_known_crontabs (identifier, known_since) values ('job', $1)",
    [inHours(-10)],
  )
  await run(({ _cron }) => log(hoursAgo(new Date(_cron.ts))), {
    crontab: `${hourly()} job${options}`,
  })
  return logged(count)
}

async function millAfterOutage({ frozen }: MillraceSide, catchUp: CatchUp): Promise<unknown[]> {
  const mill = await frozen(inHours(-10))
  await mill.schedule('job', { cron: hourly(), kind: job, catchUp, overlap: 'allow' })
  mill.advance('10h')
  const runs = await mill.drain(defineHandlers().handle(job, () => {}))
  const records = await Promise.all(runs.map(({ id }) => mill.jobs.get(id)))
  return records.map((record) => record?.schedule && hoursAgo(record.schedule.boundary))
}

export const crontab: readonly Scenario<GraphileSide>[] = [
  {
    title: 'a line of the crontab has the same times, in UTC',
    rows: ['a crontab line'],
    async peer({ graphile }) {
      return PATTERNS.map((pattern) => {
        const [{ match }] = graphile.parseCrontab(`${pattern} job`)
        const times = []
        for (let time = MONDAY; times.length < 3; time = new Date(+time + 60_000)) {
          const digest = {
            min: time.getUTCMinutes(),
            hour: time.getUTCHours(),
            date: time.getUTCDate(),
            month: time.getUTCMonth() + 1,
            dow: time.getUTCDay(),
          }
          if (match(digest)) times.push(time)
        }
        return times
      })
    },
    async millrace({ frozen }) {
      const mill = await frozen()
      const times = []
      for (const cron of PATTERNS) {
        await mill.schedule('job', { cron, kind: job, overlap: 'allow' })
        times.push(await mill.schedules.next('job', 3))
      }
      return times
    },
    same: [
      ['01T06:00', '02T06:00', '03T06:00'],
      ['01T09:00', '01T09:20', '01T09:40'],
      ['05T00:00', '12T00:00', '13T00:00'],
    ].map((times) => times.map((time) => new Date(`2035-01-${time}Z`))),
  },
  {
    title: 'without fill, an item skips the times that it missed',
    rows: ['a crontab line'],
    peer: (side) => graphileAfterOutage(side, '', 0),
    millrace: (side) => millAfterOutage(side, 'skip'),
    same: [],
  },
  {
    title:
      'fill creates a job for each missed time of the period, oldest first, and the job knows its time',
    rows: ['`?fill=2d`', '`payload._cron.ts`'],
    peer: (side) => graphileAfterOutage(side, ' ?fill=3h', 3),
    millrace: (side) => millAfterOutage(side, { all: 3 }),
    same: [2, 1, 0],
  },
]

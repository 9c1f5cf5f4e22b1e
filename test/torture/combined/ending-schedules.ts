import { defineJob } from 'millrace'
import { collect } from '../../support/collect.ts'
import type { Operator } from './operator.ts'

const YEARS_PER_LEAP_CYCLE = 400

/** Registers schedules with an end again and again, as replicas do at each boot, and logs their jobs. */
export async function endSchedules({ mill, trial, log, until, calls }: Operator): Promise<void> {
  const startAt = new Date(Date.now() + 1_500)
  const endAt = new Date(startAt.getTime() + 2_000)
  // Its day exists in that year too, so one of its months is `startAt`.
  const anchor = new Date(startAt)
  anchor.setUTCFullYear(startAt.getUTCFullYear() - YEARS_PER_LEAP_CYCLE)
  const common = { kind: defineJob('tick', { queue: 'ticks' }), catchUp: { all: 1_000 } }
  const endings = [
    { every: '1s', startAt, maxJobs: 3 },
    { every: '1s', startAt, endAt },
    { every: '1mo', startAt: anchor, endAt: startAt },
  ] as const
  const register = () =>
    Promise.all(
      endings.map((ending, index) =>
        calls.retry(() => mill.schedule(`${trial.name}/${index}`, { ...common, ...ending })),
      ),
    )
  await until(async () => (await register()).every(({ ended }) => ended) && log.has('drained'), 300)
  for (const { name, maxJobs, endAt: end } of await register()) {
    const jobs = await calls.retry(() => collect(mill.jobs.list({ schedule: name })))
    const times = jobs.map((job) => Number(job.schedule?.boundary))
    log.emit({ what: 'schedule-ended', maxJobs, endAt: end?.getTime() ?? null, times })
  }
}

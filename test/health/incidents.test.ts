// @module-tag slow
import { expect, test } from 'vitest'
import { defineHandlers } from 'millrace'
import { metrics } from 'millrace/metrics'
import { boardOf } from '../dashboard/board.ts'
import { millrace } from '../support/command-line.ts'
import { commandsIn, expectAlerts } from './alerts.ts'
import { INCIDENTS, task } from './incidents.ts'
import type { Incident, Scene } from './incidents.ts'
import { untilRules, openScene } from './scene.ts'

const PAGES = new Set([
  'no-worker',
  'schedule-unserved',
  'waits-too-long',
  'always-rate-limited',
  'runs-fail',
  'schedule-failed',
  'schedule-late',
  'schedule-blocked',
  'leases-expired',
])

const ERROR_AFTER_TRANSACTION: Incident = {
  minutes: 1437,
  async cause({ mill }) {
    await mill.enqueue(task)
    await mill.drain(
      defineHandlers({ allow: ['error-after-transaction'] }).handle(task, async (_input, run) => {
        await run.transaction(async () => undefined)
        throw new Error('no mail')
      }),
    )
    mill.advance('1437m')
  },
  shows: 'no mail',
  alert: 'ErrorAfterTransaction',
  page: 'jobs',
}

const SCHEDULE_DROPS_TIMES: Incident = {
  minutes: 0,
  async cause({ mill, sql }) {
    await mill.schedule('payout', { every: '1d', kind: task, dedup: 'k' })
    await sql.query(
      `update schedules set dedup = '{"type":"record"}', merge = 'keep' where schedule = $1`,
      ['payout'],
    )
    await mill.schedules.runNow('payout')
    await mill.drain(defineHandlers().handle(task, () => {}))
  },
  cure: ({ mill }) => mill.schedule('payout', { every: '1d', kind: task }),
  shows: 'completed',
  alert: 'ScheduleDropsTimes',
  page: 'schedules',
}

test.for(
  Object.entries({
    ...INCIDENTS,
    'error-after-transaction': ERROR_AFTER_TRANSACTION,
    'schedule-drops-times': SCHEDULE_DROPS_TIMES,
  }),
)(
  '%s is one finding in attention, doctor, the dashboard and Prometheus, its commands work and change no other job, and it clears',
  async ([rule, { minutes, cause, cure, shows, alert, page }]) => {
    await using scene = await openScene(minutes)
    const { mill, url } = scene
    const readBystanders = await addBystanders(scene)
    await cause(scene)
    const bystanders = await readBystanders()

    await untilRules(scene, rule)
    const { findings } = await mill.health.diagnose()
    expect(findings.flatMap((each) => each.rule ?? [])).toEqual([rule])
    expect((await boardOf(mill).get('api/overview')).json).toMatchObject({
      attention: [{ rule, page: { name: page } }],
    })
    const scrapes = [await metrics(mill).text()]
    expectAlerts(scrapes, [alert], '.*')
    if (PAGES.has(rule)) expectAlerts(scrapes, [alert])

    const env = { DATABASE_URL: url }
    const { out } = await millrace(['stats', '--attention', '--schema', mill.schema], { env })
    const outputs = []
    for (const args of commandsIn(out)) {
      const result = await millrace(args, { env })
      expect(result.code, `${args.join(' ')}: ${result.err}`).toBe(0)
      outputs.push(result.out)
    }
    expect(outputs[0]).toContain(shows)
    expect(await readBystanders()).toEqual(bystanders)

    await cure?.(scene)
    mill.advance('5m')
    await untilRules(scene)
  },
)

/** Jobs of the same kind and queue from three weeks ago: a dead one, one that awaits a late retry, and a scheduled one. */
async function addBystanders({ mill, sql }: Scene): Promise<() => Promise<unknown>> {
  const jobs = await mill.enqueueMany(task, [undefined, undefined, undefined], { delay: '90d' })
  const ids = jobs.map(({ id }) => id)
  const [dead = '', retrying] = ids
  await mill.jobs.cancel(dead)
  await sql.query(`
    update jobs set created_at = created_at - interval '21 days' where id = any ('{${ids.join()}}');
    update finished set state = 'dead', reason = 'failed', finished_at = finished_at - interval '21 days' where job_id = '${dead}';
    update ready set reason = 'retry', run = 1, failures = 1 where job_id = '${retrying}';
    insert into journal (job_id, at, run, failures, outcome) values ('${retrying}', now() - interval '21 days', 1, 1, 'retried')`)
  return () => Promise.all(ids.map((id) => mill.jobs.get(id)))
}

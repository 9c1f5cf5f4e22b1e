import { expect, test } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import { untilBlocked } from '../support/blocked.ts'
import { until } from '../support/until.ts'
import { heldRuns, manualReplicas, repeated, SLOW } from './replicas.ts'

const call = defineJob('call', { input: typed<string>(), queue: 'api' })

test('a first limit applies to the jobs of a claim that is in flight', SLOW, async () => {
  await using t = await manualReplicas()
  using runs = heldRuns()
  const other = await t.join()
  await other.worker().handle(call, runs.hold).start()
  await t.listening(1)
  await t.idle()
  await t.sql.query(`
    create function stop_here() returns trigger language plpgsql as
      'begin perform pg_advisory_xact_lock_shared(42); return null; end';
    create trigger stop_here after insert on leases for each row execute function stop_here()`)
  const session = await t.session()
  await session.query('begin; select pg_advisory_xact_lock(42)')
  await t.mill.enqueueMany(call, repeated('x', 10))
  await untilBlocked(t.sql)
  const reads = t.statements.count('read_queues')
  await t.mill.queues.limit('api', { concurrency: 3 })
  // The caller reads its change, and so does the worker once it is notified.
  await until(() => t.statements.count('read_queues') >= reads + 2)
  await session.query('rollback')
  await t.passUntil(() => runs.started.length >= 3, 100)
  expect(runs.started).toHaveLength(3)
})

import { defineJob, typed } from 'millrace'
import type { FleetMembers } from 'millrace'
import { now } from './log.ts'
import type { Operator } from './operator.ts'

const mail = defineJob('mail')
const receipt = defineJob('receipt')
const charge = defineJob('charge', { input: typed<string>(), retry: { failures: 1, crashes: 1 } })
const WITHIN_MS = 60_000

/** A fleet of its own, because the workers of a trial have fixed members and spare slots. */
export async function changeMembers({ pool, log, until }: Operator, prefix: string): Promise<void> {
  const database = String(pool.options.connectionString)
  const [a, b] = [
    { database, schema: `${prefix}_a` },
    { database, schema: `${prefix}_b` },
  ]
  let members: FleetMembers = { a, b }
  // With `--build`, the package may not have this export.
  const { openFleet } = await import('millrace')
  await using fleet = await openFleet({
    members: () => members,
    migrate: 'auto',
    logger: false,
    connections: 5,
  })
  const changes: Record<string, FleetMembers> = { removed: { a }, replaced: { b: a } }
  async function stateOf(schema: string, id: string): Promise<string> {
    const { rows } = await pool.query(`select state from ${schema}.all_jobs where id = $1`, [id])
    return String(rows[0]?.state)
  }
  const [first, second] = await Promise.all([fleet.get('a'), fleet.get('b')])
  await fleet
    .worker({ concurrency: 1, abort: 'after-grace', grace: '10m' })
    .handleMany(mail, () => undefined, { size: 10, within: WITHIN_MS })
    .handle(receipt, () => undefined)
    .handle(charge, async (change, run) => {
      members = changes[change] ?? members
      void fleet.refresh().catch(() => undefined)
      await until(() => fleet.list().length === 1)
      const mill = await fleet.get(run.member)
      if (!(await mill.jobs.get(run.id))) throw new Error('got the client of another schema')
    })
    .start()

  const since = now()
  const batched = await first.enqueue(mail)
  await until(async () => (await stateOf(a.schema, batched.id)) !== 'pending')
  const plain = await second.enqueue(receipt)
  await until(async () => (await stateOf(b.schema, plain.id)) !== 'pending')
  const wasBlocked = now() - since >= WITHIN_MS

  for (const change of Object.keys(changes)) {
    members = { a, b }
    await fleet.refresh()
    const { id } = await (await fleet.get('b')).enqueue(charge, change)
    await until(async () => !['pending', 'running'].includes(await stateOf(b.schema, id)))
    log.emit({ what: 'member-changed', change, state: await stateOf(b.schema, id) })
  }
  if (wasBlocked) throw new Error("a job waited for all of another member's within")
}

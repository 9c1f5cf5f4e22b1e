import { afterAll, expect, test } from 'vitest'
import { defineJob, diagnose, migrations, open, verify } from '../../src/index.ts'
import type { UpOptions } from '../../src/index.ts'
import { runSql } from '../support/sql.ts'
import { startCluster } from './cluster.ts'
import { asOnEarlierCitus, move, needsSuperuser } from './distributed.ts'

const cluster = await startCluster()
afterAll(() => cluster.close())
const { coordinator, nodes } = cluster
const isAffected = await needsSuperuser(cluster)
const urlOf = (username: string) => Object.assign(new URL(coordinator.url()), { username }).href
const ship = defineJob('ship')

for (const role of ['keeper', 'app']) await coordinator.sql(`create role ${role} login`)
await coordinator.sql('grant create on database postgres to keeper')
await coordinator.sql(`select citus_remove_node('127.0.0.1', $1)`, [nodes[2].port])

const addNode = () => coordinator.sql(`select citus_add_node('127.0.0.1', $1)`, [nodes[2].port])
const applyCure = (cure = '') => coordinator.sql(cure.slice(cure.indexOf('do $$')))

async function up(role: string, schema: string, options?: UpOptions): Promise<void> {
  await using tables = migrations(urlOf(role), { schema })
  await tables.up(options)
}

async function grant(owner: string, schema: string, role: string): Promise<void> {
  await using tables = migrations(urlOf(owner), { schema })
  await tables.grants(role)
}

async function runJob(role: string, schema: string): Promise<void> {
  await using mill = await open(urlOf(role), { schema, logger: false })
  const { id } = await mill.enqueue(ship)
  await mill
    .worker()
    .handle(ship, (_, run) => run.transaction(async () => undefined))
    .start()
  await mill.jobs.wait(id, { timeout: '1m' })
}

async function ownerFindings(schema: string) {
  const { findings } = await diagnose(urlOf('app'), { schema })
  return findings.filter(({ message }) => message.includes('not a superuser'))
}

test.runIf(isAffected)('an ordinary role is refused before its schema is created', async () => {
  await expect(up('keeper', 'fresh', { distribute: true })).rejects.toThrow(
    'Migrate as a superuser',
  )
  expect(await coordinator.sql(`select from pg_namespace where nspname = 'fresh'`)).toEqual([])
})

test.runIf(isAffected)('its installation is refused until it is transferred', async () => {
  await up('keeper', 'plain')
  await grant('keeper', 'plain', 'app')
  await expect(up('keeper', 'plain', { distribute: true })).rejects.toThrow('"keeper" is not')
  const refusal = await up('postgres', 'plain', { distribute: true }).then(String, String)
  expect(refusal).toContain('"keeper" is not')
  expect(await coordinator.sql('select from pg_dist_schema')).toEqual([])

  await applyCure(refusal)
  await up('postgres', 'plain', { distribute: true })

  await runJob('app', 'plain')
  expect(await ownerFindings('plain')).toEqual([])
})

test.runIf(isAffected)(
  'doctor names an earlier one, and its cure lets the cluster grow',
  async () => {
    const schema = 'earlier'
    await asOnEarlierCitus(cluster, 'keeper', () => up('keeper', schema, { distribute: true }))
    await up('keeper', schema, { distribute: true })
    await grant('keeper', schema, 'app')
    await runJob('app', schema)
    await expect(addNode()).rejects.toThrow(/cannot set parameter|marked as essential/)
    await runSql(urlOf('keeper'), 'create function earlier.mine() returns int return 1')
    expect(await ownerFindings(schema)).toMatchObject([
      { cure: expect.stringMatching(/move your own objects.*mine\(\)[^$]*$/) },
    ])
    await runSql(urlOf('keeper'), 'drop function earlier.mine')
    const findings = await ownerFindings(schema)
    expect(findings).toMatchObject([{ code: 'schema-differs', level: 'warning', subject: schema }])

    await applyCure(findings[0]?.cure)
    await grant('postgres', schema, 'keeper')

    expect(await ownerFindings(schema)).toEqual([])
    await addNode()
    await move(cluster, schema, { to: nodes[2] })
    for (const server of [coordinator, ...nodes])
      expect(
        await server.sql(`select pg_describe_object(classid, objid, 0) as name from pg_shdepend
        where refobjid = 'keeper'::regrole and deptype = 'o'`),
      ).toEqual([])
    for (const role of ['app', 'keeper']) await runJob(role, schema)
    expect((await verify(coordinator.url(), { schema })).disagreements).toEqual([])
  },
)

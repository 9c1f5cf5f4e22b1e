// @module-tag slow
import { Client } from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { collect } from '../support/collect.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'
import { startProcess } from './processes.ts'
import { assertWelcomed, migratedDatabase, signUp } from './signup.ts'

const WAITING = `select from pg_stat_activity where datname = current_database() and wait_event = 'relation'`

test.each(['express', 'fastify', 'hono'])(
  '%s stores a user with a job, runs it, and finishes a request after SIGTERM',
  async (name) => {
    const { url, mill } = await migratedDatabase()
    const server = startProcess(`node examples/servers/${name}.ts`, url)
    const address = await server.address()
    await assertWelcomed(mill, await signUp(address))
    expect((await signUp(address)).status).toBe(409)
    expect((await signUp(address, 'no address')).status).toBe(400)

    // A lock holds the request back until the server has stopped listening.
    const session = new Client(url)
    await session.connect()
    onTestFinished(() => session.end())
    await session.query('begin; lock users')
    const late = signUp(address, 'grace@example.org')
    await until(async () => (await runSql(url, WAITING)).length > 0)
    const stopped = server.stop()
    await until(() =>
      signUp(address, '').then(
        () => false,
        () => true,
      ),
    )
    await session.query('commit')

    expect((await late).status).toBe(202)
    expect(await stopped).toBe(0)
    expect(await runSql(url, 'select from users')).toHaveLength(2)
    expect(await collect(mill.jobs.list())).toHaveLength(2)
  },
)

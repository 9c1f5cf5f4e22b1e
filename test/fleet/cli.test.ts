// @module-tag slow
import { once } from 'node:events'
import { describe, expect, onTestFinished, test } from 'vitest'
import { defineJob, open } from 'millrace'
import { millraceProcess, moduleFolder, startMillrace } from '../support/command-line.ts'
import { freshDatabase } from '../support/database.ts'
import { proxyTo } from '../support/proxy.ts'
import { runSql } from '../support/sql.ts'
import { freshMember } from './setup.ts'

async function moduleWith(source: string): Promise<string> {
  const folder = await moduleFolder({ 'module.mjs': source })
  onTestFinished(async () => folder[Symbol.asyncDispose]())
  return folder.path('module.mjs')
}

// In a process of its own, because a command with --fleet ends its process.
async function fleetOf(members: object, options: object = {}) {
  const path = await moduleWith(`export default ${JSON.stringify({ members, ...options })}`)
  const env = { MILLRACE_SCHEMA: 'ignored', MILLRACE_PREFIX: 'ignored_' }
  return { path, run: (...args: string[]) => millraceProcess([...args, '--fleet', path], { env }) }
}

describe('--fleet', () => {
  test('migrate up continues after a failure, and suggested commands select the member', async () => {
    await using fresh = await freshDatabase()
    const database = fresh.url
    await runSql(database, 'create schema broken; create table broken.jobs ()')
    const { path, run } = await fleetOf({
      acme: { database, prefix: 'a_' },
      globex: { database, prefix: 'g_' },
      broken: { database, schema: 'broken' },
      '-last': { database, schema: 'last' },
    })
    const status = await run('migrate', 'status')
    expect(status.code).toBe(1)
    expect(status.out).toMatch(/^acme, globex, -last\n {2}the database has no schema <schema>/)
    expect(status.out).toContain(`millrace migrate up --fleet ${path}\n`)
    expect(status.out).toContain(`millrace migrate up --fleet ${path} --member broken\n`)

    const { code, out, err } = await run('migrate', 'up')
    expect(code).toBe(1)
    expect(err).toMatch(/\[\d\/4] -last: applied \d+ migrations/)
    expect(out).toMatch(
      /^acme, globex, -last\n {2}applied .*\nbroken\n {2}MIGRATION: .*\n4 members: 3 ok, 1 failed \(broken\)\n$/,
    )
    expect(await run('migrate', 'status', '--check', '--member=-last')).toEqual({
      code: 0,
      out: '',
      err: '',
    })
  })

  test('verify reports each member as JSON', async () => {
    const acme = await freshMember()
    const { path, run } = await fleetOf({ empty: { ...acme, schema: 'empty' }, acme })
    const { code, out } = await run('verify', '--json')
    expect(code).toBe(1)
    const message = expect.stringContaining(`--fleet ${path} --member empty`)
    expect(JSON.parse(out)).toMatchObject({
      ok: false,
      members: [
        { member: 'empty', ok: false, error: { code: 'NOT_MIGRATED', message } },
        { member: 'acme', ok: true, result: { disagreements: [] } },
      ],
    })
  })

  test('doctor checks each server and database once, and does not retry a silent server', async () => {
    const acme = await freshMember()
    await using other = await freshDatabase()
    await using proxy = await proxyTo(acme.database)
    proxy.freeze()
    const silent = ['a', 'b', 'c', 'd', 'e'].map((schema) => [
      schema,
      { database: `${proxy.url}?connect_timeout=1`, schema },
    ])
    const { run } = await fleetOf({
      acme,
      globex: await freshMember(),
      other: { database: other.url },
      ...Object.fromEntries(silent),
    })
    const { code, out } = await run('doctor', '--json')
    expect(code).toBe(1)
    expect(JSON.parse(out).members).toMatchObject([
      { ok: true },
      { ok: true },
      { ok: false, result: { findings: [{ cure: expect.stringContaining('--member other') }] } },
      ...silent.map(() => ({ error: { code: 'DATABASE' } })),
    ])
    expect(out.match(/performance settings/g)).toHaveLength(2)
    expect(out.match(/notification queue is/g)).toHaveLength(1)
    expect(proxy.connections).toBeLessThanOrEqual(2)
  })

  test('stats, metrics and work cover all members, and --member selects one', async () => {
    const acme = await freshMember()
    const { run } = await fleetOf({ acme, globex: await freshMember() })
    await using mill = await open(acme.database, { schema: acme.schema })
    await mill.enqueue(defineJob('visit'))
    await mill.enqueue(defineJob('visit'))
    expect(await run('enqueue', 'visit', '--member', 'globex')).toMatchObject({ code: 0 })
    expect((await run('stats')).out).toMatch(
      /^member +due.*\nglobex +1 .*\nacme +2 .*\n2 members: 2 ok\n$/,
    )
    await runSql(
      acme.database,
      `update ${acme.schema}.ready set due_at = due_at - interval '1 hour'`,
    )
    expect(await run('stats', '--attention')).toMatchObject({
      code: 1,
      out: expect.stringMatching(/--fleet \S+ --member acme\n/),
    })
    expect((await run('metrics')).out).toContain('millrace_member_up{member="globex"} 1')

    const handlers = await moduleWith(`import { defineHandlers, defineJob } from 'millrace'
      export default (fleet) => defineHandlers().handle(defineJob('visit'), (_, run) => console.log(run.member, fleet.list().length))`)
    expect(await run('work', handlers, '--once', '--member', 'globex')).toMatchObject({
      code: 0,
      out: 'globex 1\n',
    })
    expect(await run('work', handlers, '--once')).toMatchObject({
      code: 0,
      out: 'acme 2\nacme 2\n',
    })
  })

  test('the dashboard serves the fleet until a signal arrives', async () => {
    const { path } = await fleetOf({ acme: await freshMember() })
    const child = startMillrace(['dashboard', '--fleet', path, '--port', '0'])
    onTestFinished(() => void child.kill('SIGKILL'))
    const url = /http\S+/.exec(String(await once(child.stdout, 'data')))?.[0]
    const response = await fetch(new URL('api/members', url))
    expect(await response.text()).toContain('"acme"')
    child.kill('SIGTERM')
    expect(await once(child, 'exit')).toEqual([0, null])
  })

  test('the process exits although the module keeps a pool open', async () => {
    const { database, schema } = await freshMember()
    const path = await moduleWith(`import pg from 'pg'
      const pool = new pg.Pool({ connectionString: '${database}' })
      await pool.connect()
      export const members = async () => ({ acme: { database: pool, schema: '${schema}' } })`)
    expect(await millraceProcess(['migrate', 'status', '--check', '--fleet', path])).toEqual({
      code: 0,
      out: '',
      err: '',
    })
  })

  test('an invalid entry of a function fails only its member', async () => {
    const members = { typo: { database: { env: 'MILLRACE_UNSET' } }, acme: await freshMember() }
    const path = await moduleWith(`export const members = () => (${JSON.stringify(members)})`)
    const run = (...args: string[]) => millraceProcess([...args, '--fleet', path])
    const out = expect.stringMatching(/typo\n {2}INVALID_OPTION: .*\n2 members: 1 ok, 1 failed/)
    expect(await run('migrate', 'up')).toMatchObject({ code: 1, out })
    expect(await run('stats')).toMatchObject({ code: 1, out })
    expect(await run('stats', '--member', 'acme')).toMatchObject({ code: 0, err: '' })
    expect(await run('stats', '--member', 'typo')).toMatchObject({
      code: 2,
      err: expect.stringContaining('MILLRACE_UNSET'),
    })
  })

  // No case gets as far as connecting.
  const url = 'postgres://app:hunter2@127.0.0.1/app'
  const valid = `export default { members: { acme: { database: 'memory:' } } }`
  test.each<readonly [message: string, source: string, args: readonly string[], code: number]>([
    ['Remove --schema', valid, ['stats', '--schema', 'a'], 2],
    ['no such member. Members: acme', valid, ['stats', '--member', url], 2],
    ['got "": the fleet has no such member', valid, ['migrate', 'up', '--member', ''], 2],
    [
      'error: with --fleet, this command needs --member <name>. Members: acme',
      valid,
      ['migrate', 'export', '--to', 'unused'],
      2,
    ],
    ['the demo has its own data', valid, ['demo', '--member', 'acme'], 2],
    ['must export the options of openFleet', `export default '${url}'`, ['stats'], 2],
    ['the fleet module failed', `throw new Error('cannot read ${url}')`, ['stats'], 4],
  ])('bad input is reported without a password: %s', async (message, source, args, code) => {
    const result = await millraceProcess([...args, '--fleet', await moduleWith(source)])
    expect(result).toEqual({ code, out: '', err: expect.stringContaining(message) })
    expect(result.err).not.toContain('hunter2')
  })
})

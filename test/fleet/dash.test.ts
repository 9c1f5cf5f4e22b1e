import { Client } from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { defineJob } from 'millrace'
import type { Fleet, FleetMember } from 'millrace'
import { dashboard } from 'millrace/dashboard'
import type { FleetDashboardOptions } from 'millrace/dashboard'
import { metrics } from 'millrace/metrics'
import { createManualClock } from '../../src/core/time/manual-clock.ts'
import { hasPromtool, promtool } from '../support/promtool.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'
import { freshMember, setupFleet } from './setup.ts'

const ship = defineJob('ship')
const SLOW = { tags: ['slow'] }

/** `acme` is healthy, `globex` has a job without a worker, and `initech` is not migrated. */
async function setupIncident() {
  const clock = createManualClock(Date.now())
  const [acme, globex] = [await freshMember(), await freshMember()]
  const members: Record<string, FleetMember> = {
    acme,
    globex,
    initech: { ...acme, schema: 'initech' },
  }
  const fleet = await setupFleet({ members: () => members }, clock)
  await (await fleet.get('globex')).enqueue(ship)
  clock.leap(600_000)
  return { clock, fleet, members, acme, globex }
}

function boardOf(fleet: Fleet, access: FleetDashboardOptions<unknown>['access']) {
  const board = dashboard(fleet, { access })
  return async (route: string, body?: object) => {
    const headers = { 'content-type': 'application/json' }
    const init = body === undefined ? {} : { method: 'POST', headers, body: JSON.stringify(body) }
    const response = await board.fetch(new Request(`http://dashboard.test/members/${route}`, init))
    return { status: response.status, text: await response.text(), headers: [...response.headers] }
  }
}

test('one scrape labels every series, and follows the list of members', SLOW, async () => {
  const { fleet, members, acme } = await setupIncident()
  const exporter = metrics(fleet)
  const text = await (await exporter.fetch(new Request('http://metrics.test'))).text()
  expect(text.match(/^millrace_member_up.*/gm)?.toSorted()).toEqual([
    'millrace_member_up{member="acme"} 1',
    'millrace_member_up{member="globex"} 1',
    'millrace_member_up{member="initech"} 0',
  ])
  expect(text).toContain('millrace_jobs{member="globex",queue="default",kind="ship",state="due"} 1')
  expect(text).not.toMatch(/^(?!\w+\{member=)\w/m)
  delete members['acme']
  members['a"b\\'] = acme
  await fleet.refresh()
  const next = await exporter.text()
  expect(next).not.toContain('acme')
  expect(next).toContain(String.raw`millrace_workers{member="a\"b\\"} 0`)
  expect(hasPromtool ? promtool(['check', 'metrics'], next) : '').toBe('')
})

test('a locked member is down until its lock ends, and the others stay up', SLOW, async () => {
  const { clock, fleet, globex } = await setupIncident()
  await fleet.get('acme')
  const locker = new Client(globex.database)
  await locker.connect()
  onTestFinished(() => locker.end())
  await locker.query(`begin; lock table "${globex.schema}".ready`)
  const exporter = metrics(fleet)
  const scrapeUntil = async (series: RegExp): Promise<string> => {
    let text = ''
    return until(
      () => {
        void exporter.text().then((value) => (text = series.test(value) ? value : text))
        clock.advance(250)
        return text
      },
      { every: 25 },
    )
  }
  expect(await scrapeUntil(/up\{member="acme"\} 1/)).toContain('up{member="globex"} 0')
  await locker.query('rollback')
  expect(await scrapeUntil(/up\{member="globex"\} 1/)).toContain('millrace_jobs{member="globex"')
})

test(
  'the list has the worst member first, and further viewers cost no statement',
  SLOW,
  async () => {
    const { fleet, acme } = await setupIncident()
    const send = boardOf(fleet, () => 'view')
    expect(JSON.parse((await send('api/members')).text).members).toMatchObject([
      { name: 'initech', status: 'down', reason: expect.stringContaining('not migrated') },
      {
        name: 'globex',
        status: 'error',
        reason: expect.stringContaining('worker'),
        counts: { due: { value: 1 } },
      },
      { name: 'acme', status: 'ok', reason: null },
    ])
    using statements = watchStatements(acme.schema)
    await Promise.all([send('api/members'), send('api/members')])
    expect(statements.names).toEqual([])
    expect(await send('?member=initech')).toMatchObject({ status: 200 })
    expect(await send('api/overview?member=initech')).toMatchObject({ status: 503 })
    expect(await send('api/overview')).toMatchObject({
      status: 400,
      text: expect.stringContaining('?member='),
    })
  },
)

test('no response reveals a member that the viewer may not see', SLOW, async () => {
  const { fleet } = await setupIncident()
  const send = boardOf(fleet, (_request, _context, member) => {
    if (member === 'initech') throw new Error(member)
    return member === 'globex' ? 'none' : 'operate'
  })
  for (const route of ['api/members', 'metrics']) {
    const { text } = await send(route)
    expect(text).toContain('acme')
    expect(text).not.toMatch(/globex|initech/)
  }
  for (const route of ['', 'api/overview', 'api/health', 'api/members', 'api/nothing', 'metrics']) {
    const unknown = await send(`${route}?member=globey`)
    expect(unknown.status).toBe(403)
    for (const name of ['globex', 'initech', 'globex&member=acme', '', '__proto__'])
      expect(await send(`${route}?member=${name}`)).toEqual(unknown)
  }
  expect(JSON.parse((await send('api/doctor?member=acme')).text)).toMatchObject({
    passed: [],
    skipped: [expect.stringContaining('no access')],
  })
})

test('each member has its own access level and data', SLOW, async () => {
  const { fleet } = await setupIncident()
  const send = boardOf(fleet, (_request, _context, member) =>
    member === 'acme' ? 'operate' : member === 'globex' ? 'view' : 'none',
  )
  const pausedIn = async (member: string): Promise<unknown> => {
    const { status } = await send(`api/queues/pause?member=${member}`, { queue: 'default' })
    return [status, JSON.parse((await send(`api/overview?member=${member}`)).text).pausedQueues]
  }
  expect(await pausedIn('acme')).toEqual([200, ['default']])
  expect(await pausedIn('globex')).toEqual([403, []])
  expect(await send('')).toMatchObject({ status: 200 })
})

test('a viewer without access gets 403 or the login response, and health needs none', async () => {
  const fleet = await setupFleet({ members: { acme: await freshMember() } })
  const refused = boardOf(fleet, () => 'none')
  const signedOut = boardOf(fleet, () => new Response(null, { status: 401 }))
  for (const route of ['', 'api/members', 'api/session', 'metrics', '?member=acme'])
    expect([(await refused(route)).status, (await signedOut(route)).status]).toEqual([403, 401])
  expect(await refused('api/health')).toMatchObject({ status: 200 })
})

test('the list of members says when its cached figures were read', async () => {
  const { clock, fleet } = await setupIncident()
  const call = boardOf(fleet, () => 'view')
  const readAt = new Date(clock.now()).toISOString()
  await call('api/members')
  clock.advance(5_000)
  expect((await call('api/members')).headers).toContainEqual(['millrace-read-at', readAt])
})

test('the list of members shows an action on one of them at once', SLOW, async () => {
  const { fleet } = await setupIncident()
  const send = boardOf(fleet, () => 'operate')
  const dueJobs = async () => (await send('api/members')).text.match(/"due":\{"value":1/g) ?? []
  await until(async () => (await dueJobs()).length === 1)
  await send('api/jobs/cancel?member=globex', { filter: { kind: ['ship'] } })
  expect(await dueJobs()).toEqual([])
})

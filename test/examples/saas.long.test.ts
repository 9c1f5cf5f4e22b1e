import { execFile } from 'node:child_process'
import { cpSync, existsSync, readdirSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { promisify } from 'node:util'
import { open } from 'millrace'
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { collect } from '../support/collect.ts'
import { freshDatabase } from '../support/database.ts'
import { pgBouncerVersion, startPgBouncer } from '../support/pgbouncer.ts'
import { freePort } from '../support/postgres-server.ts'
import { isShortRun } from '../support/short-run.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'
import { createProject } from './project.ts'
import type { Project } from './project.ts'
import {
  createUser,
  holdLock,
  pay,
  postSignup,
  SECRET,
  startMailProvider,
  untilAccount,
  upload,
} from './saas-fixtures.ts'
import type { User } from './saas-fixtures.ts'

// A client caches the queues' defaults for five seconds, and the server's clock for a minute.
const QUIET_MS = isShortRun ? 6_000 : 65_000
const ROWS = Array.from({ length: 2000 }, (_, n) => `"Doe, ${n}",c${n}@example.org`)
const CSV = ['\uFEFFname,email', ...ROWS, 'Invalid,nowhere', 'Known,C0@example.org'].join('\r\n')
const IMPORTED = { lastImport: { state: 'completed', result: { added: 2000, skipped: 2 } } }

let project: Project

beforeAll(async () => {
  project = createProject('saas', { isLocked: true })
  await project.install()
})
afterEach(() => vi.unstubAllEnvs())
afterAll(() => project[Symbol.dispose]())

test('the example passes the type check and the lint with its own packages', async () => {
  await project.run('types')
  // In the repository, the rules that need types do not see those of Drizzle.
  const root = join(project.folder, '../..')
  cpSync('.oxlintrc.json', join(root, '.oxlintrc.json'))
  const env = { PATH: `${resolve('node_modules/.bin')}:${process.env['PATH']}` }
  const folders = ['examples/saas/src', 'examples/saas/dev', 'examples/saas/test']
  await expect(promisify(execFile)('oxlint', folders, { cwd: root, env })).resolves.toBeDefined()
})

test('the migrations match the schema', async () => {
  await project.run('generate')
  expect(readdirSync(join(project.folder, 'drizzle'))).toEqual(readdirSync('examples/saas/drizzle'))
})

test('the lock file names no registry, and accepts any build of Millrace', () => {
  const lock = readFileSync('examples/saas/package-lock.json', 'utf8')
  expect(lock).not.toContain('"resolved": "http')
  expect(JSON.parse(lock).packages['node_modules/millrace']).not.toHaveProperty('integrity')
})

test('each handler passes its crash test, on a database that the tests start and stop', async () => {
  const data = join(project.folder, 'test/data')
  onTestFinished(() => rmSync(realpathSync(data), { recursive: true }))
  // A busy machine needs a longer timeout. A short run tries only crashes and races.
  editForTest('test/handlers.test.ts', 'abort:', "timeout: '1m', abort:")
  if (isShortRun) editForTest('test/handlers.test.ts', "faults: 'all'", "faults: ['crash', 'race']")
  const env = { PGPORT: String(await freePort()), TEST_DATABASE_URL: undefined }
  const { stdout, stderr } = await npmRun(['test'], env)

  const source = readFileSync('examples/saas/src/handlers.ts', 'utf8')
  for (const [, kind] of source.matchAll(/\.handle\((\w+)/g)) {
    expect(stdout).toMatch(new RegExp(` ${kind}( and \\w+)?: `))
  }
  expect(stdout).toMatch(/ pass 5$/m)
  expect(stderr).not.toContain('code=')
  expect(existsSync(join(data, 'cluster/postmaster.pid'))).toBe(false)
})

test('the pool survives more failed begins than it has connections', async () => {
  const { url, drop } = await freshDatabase()
  onTestFinished(drop)
  await (await open(url, { migrate: 'auto' })).close()
  const program = `
    const { db, mill } = await import('./src/db.ts')
    for (let n = 0; n < 12; n += 1) {
      db.$client.once('acquire', (client) => client.connection.stream.destroy())
      await db.transaction(async () => console.log('began')).catch(() => {})
    }
    await db.transaction(async () => console.log('works'))
    await Promise.all([db.$client.end(), mill.close()])`
  const env = { ...process.env, DATABASE_URL: url, APP_ENV: 'test' }
  const args = ['--input-type=module', '--eval', program]
  const options = { cwd: project.folder, env, timeout: 60_000 }
  expect((await promisify(execFile)(process.execPath, args, options)).stdout).toBe('works\n')
})

test('the dev script starts a database, rejects bad requests, reloads, and stops everything', async () => {
  vi.stubEnv('PGPORT', String(await freePort()))
  const data = join(project.folder, 'data')
  const dev = project.start('dev', '')
  onTestFinished(async () => {
    await dev.stop()
    rmSync(realpathSync(data), { recursive: true })
  })
  const site = await dev.address()
  const ada = await createUser(site, 'ada')
  await until(() => dev.output().includes('Mail to ada@example.org: Welcome'))
  await assertGuards(site, ada)

  editForTest('src/mail.ts', 'Mail to', 'Message to')
  await until(() => dev.output().includes('Restarting'))
  await npmRun(['pay', ada.id], { PORT: new URL(site).port })
  await until(() => dev.output().includes('Message to ada@example.org: We received $9.00'))

  expect(await dev.stop('SIGINT')).toBe(0)
  expect(existsSync(join(data, 'cluster/postmaster.pid'))).toBe(false)
  await expect(fetch(site)).rejects.toThrow('fetch failed')
})

test.skipIf(pgBouncerVersion() === undefined)(
  'behind a pool of five, a quiet period, a burst, a deploy and a kill lose and double nothing',
  async () => {
    const { url, mill, mail, deploy, output } = await createProduction()
    let release = await deploy()
    const ada = await createUser(release.site, 'ada')
    await until(() => mail.sent().length === 1)
    await pause(QUIET_MS)

    // The burst. Each webhook arrives twice.
    const crowd = await Promise.all(
      Array.from({ length: 40 }, (_, n) => createUser(release.site, `user${n}`)),
    )
    const payers = crowd.slice(0, 20)
    const statuses = await Promise.all(
      payers.flatMap((user) => [pay(release.site, user), pay(release.site, user)]),
    )
    expect(new Set(statuses)).toEqual(new Set([202]))
    await until(() => mail.sent().length === 61)

    /** Stops a new user's mail, import and upgrade halfway. */
    async function beginWork(name: string) {
      const respond = mail.hold()
      const user = await createUser(release.site, name)
      await until(() => mail.sent().includes(`${user.email}: Welcome`))
      const row = await holdLock(
        url,
        `insert into contacts values ('${user.id}', 'c1200@example.org', '')`,
      )
      expect(await upload(release.site, user, CSV)).toBe(202)
      await untilAccount(release.site, user, {
        lastImport: { progress: { done: 1000, total: 2002 } },
      })
      const plan = await holdLock(
        url,
        `select from users where id = '${user.id}' for no key update`,
      )
      expect(await pay(release.site, user)).toBe(202)
      await Promise.all([row.untilContended(), plan.untilContended()])
      payers.push(user)
      return { user, resume: () => Promise.all([row.release(), plan.release()]).then(respond) }
    }

    // The deploy.
    const old = release
    const deployed = await beginWork('deployed')
    const workerExit = old.worker.stop()
    await deployed.resume()
    release = await deploy()
    expect([await workerExit, await old.web.stop()]).toEqual([0, 0])
    await untilAccount(release.site, deployed.user, { ...IMPORTED, plan: 'pro' })
    await until(() => mail.sent().length === 63)
    await until(async () => (await collect(mill.jobs.list({ state: 'running' }))).length === 0)
    expect(mail.repeated).toEqual([])
    expect((await collect(mill.jobs.list())).filter(({ failures }) => failures > 0)).toEqual([])
    expect(output().replaceAll(/^Listening on .*\n/gm, '')).toBe('')

    // The kill. The web process dies after a sign-up's enqueues, and before its schedule.
    const killed = await beginWork('killed')
    await release.worker.stop('SIGKILL')
    await killed.resume()
    const schedules = await holdLock(url, 'lock millrace.schedules in share mode')
    const interrupted = postSignup(release.site, 'late').catch(() => 'no response')
    await schedules.untilContended()
    await release.web.stop('SIGKILL')
    expect(await interrupted).toBe('no response')
    await schedules.release()

    // Reminders that already sleep keep their deadline, so only the last user gets any.
    editForTest('src/handlers.ts', "'3d'", "'10ms'")
    release = await deploy()
    const late = await createUser(release.site, 'late')
    await untilAccount(release.site, killed.user, { ...IMPORTED, plan: 'pro' })
    await mill.schedules.runNow(`digest/${killed.user.id}`)

    const users = [ada, ...crowd, deployed.user, killed.user, late]
    const countJobs = async () => {
      const counts: Record<string, number> = {}
      for await (const { kind, state } of mill.jobs.list()) {
        counts[`${kind} ${state}`] = (counts[`${kind} ${state}`] ?? 0) + 1
      }
      return counts
    }
    await expect.poll(countJobs, { interval: 250 }).toEqual({
      'welcome completed': 44,
      'reminders pending': 21,
      'reminders cancelled': 22,
      'reminders completed': 1,
      'upgrade completed': 42,
      'receipt completed': 22,
      'import-csv completed': 2,
      'digest completed': 1,
    })
    expect(mail.sent()).toEqual(
      [
        ...users.map(({ email }) => `${email}: Welcome`),
        ...payers.map(({ email }) => `${email}: We received $9.00`),
        ...[3, 6].map((day) => `${late.email}: Day ${day} of your trial: upgrade to Pro`),
        `${killed.user.email}: You have 2000 contacts`,
      ].toSorted(),
    )
    expect(mail.repeated).toEqual([`${killed.user.email}: Welcome`])
    const names = (await mill.schedules.list()).map(({ name }) => name)
    expect(names.toSorted()).toEqual(users.map(({ id }) => `digest/${id}`).toSorted())
    const totals = `select (select count(*) from users where plan = 'pro') as pro,
      (select count(*) from payments) as payments, (select count(*) from contacts) as contacts`
    expect(await runSql(url, totals)).toEqual([{ pro: '22', payments: '22', contacts: '4000' }])
  },
)

async function assertGuards(site: string, user: User): Promise<void> {
  const invalid = [
    { email: 'nowhere' },
    { name: '' },
    { name: 'a\0' },
    { timezone: 'Mars/Base' },
    { timezone: 'PST' },
  ]
  for (const fields of invalid) expect((await postSignup(site, 'bob', fields)).status).toBe(400)
  expect((await postSignup(site, 'bob', { email: user.email.toUpperCase() })).status).toBe(409)
  expect(await pay(site, user, 'another secret')).toBe(401)
  expect(await upload(site, { ...user, cookie: `user=${user.id}` }, 'name,email')).toBe(401)
  expect(await upload(site, user, 'n\0a\0')).toBe(400)
  const latin1 = Buffer.from('name,email\nRené,rene@example.org', 'latin1')
  expect(await upload(site, user, latin1)).toBe(400)
  expect(await upload(site, user, latin1, 'text/csv; charset=iso-8859-1')).toBe(202)
  await untilAccount(site, user, { lastImport: { result: { added: 1, skipped: 0 } } })
  expect(await upload(site, user, 'name,email\n"unclosed')).toBe(202)
  const error = expect.stringMatching(/Quote Not Closed.* line 2/)
  await untilAccount(site, user, { plan: 'trial', lastImport: { state: 'dead', error } })
  const utf16 = Buffer.from('\uFEFFContacts\r\nName\tEmail\r\nZoë\tzoe@example.org', 'utf16le')
  expect(await upload(site, user, utf16)).toBe(202)
  await untilAccount(site, user, { lastImport: { result: { added: 1, skipped: 0 } } })

  const headers = { authorization: `Basic ${btoa('admin:development-only')}` }
  for (const path of ['/admin/jobs', '/admin/jobs/api/jobs']) {
    expect((await fetch(site + path)).status).toBe(401)
    expect((await fetch(site + path, { headers })).status).toBe(200)
  }
  for (const path of ['/', '/page.js', '/pico.css']) {
    expect((await fetch(site + path, { method: 'HEAD' })).status).toBe(200)
  }
}

async function createProduction() {
  const { url, drop } = await freshDatabase()
  onTestFinished(drop)
  const pooler = await startPgBouncer(url, {
    mode: 'transaction',
    settings: { default_pool_size: '5' },
  })
  onTestFinished(async () => pooler[Symbol.asyncDispose]())
  const mail = await startMailProvider()
  vi.stubEnv('APP_ENV', 'production').stubEnv('DIRECT_URL', url).stubEnv('MAIL_URL', mail.url)
  for (const name of ['COOKIE_SECRET', 'WEBHOOK_SECRET', 'ADMIN_PASSWORD']) vi.stubEnv(name, SECRET)
  await project.run('migrate')
  const mill = await open(url)
  onTestFinished(() => mill.close())
  const outputs: (() => string)[] = []

  async function deploy() {
    const web = project.start('web', pooler.url)
    const worker = project.start('worker', pooler.url)
    outputs.push(web.output, worker.output)
    return { web, worker, site: await web.address() }
  }
  return { url, mill, mail, deploy, output: () => outputs.map((read) => read()).join('') }
}

function editForTest(file: string, from: string, to: string): void {
  project.edit(file, (text) => text.replace(from, to))
  onTestFinished(() => project.edit(file, (text) => text.replace(to, from)))
}

function npmRun(args: readonly string[], env: object) {
  const options = { cwd: project.folder, env: { ...process.env, ...env } }
  return promisify(execFile)('npm', ['run', ...args], options).catch(
    (cause: Error & { stdout: string }) => {
      throw new Error(`${cause.message}\n${cause.stdout}`, { cause })
    },
  )
}

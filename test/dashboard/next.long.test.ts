import { spawn, spawnSync } from 'node:child_process'
import type { ChildProcessWithoutNullStreams } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { pack } from '../support/application.ts'
import { freshDatabase } from '../support/database.ts'
import type { FreshDatabase } from '../support/database.ts'
import { useBrowser } from './browser/fixture.ts'
import { hasNoBrowser } from './browser/chromium.ts'
import { assertQueuePauses } from './browser/mounted.ts'

const browser = useBrowser()

const FILES: Readonly<Record<string, string>> = {
  'package.json': JSON.stringify({ private: true }),
  'app/admin/jobs/[[...path]]/route.js': `
    import { open } from 'millrace'
    import { dashboard } from 'millrace/dashboard'

    let board
    async function handle(request) {
      board ??= open({ env: 'DATABASE_URL' }, { migrate: 'auto' }).then((mill) =>
        dashboard(mill, { access: (_request, { by }) => ({ level: 'operate', by }) }))
      return (await board).fetch(request, { by: 'ada' })
    }
    export const GET = handle
    export const POST = handle`,
}

const folder = mkdtempSync(join(tmpdir(), 'millrace-next-'))
const servers: ChildProcessWithoutNullStreams[] = []
let database: FreshDatabase
let problem = ''

beforeAll(async () => {
  database = await freshDatabase()
  for (const [name, text] of Object.entries(FILES)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), text)
  }
  // The tarball, as an application gets it.
  pack(folder)
  const tarball = readdirSync(folder).find((name) => name.endsWith('.tgz')) ?? ''
  const packages = [`./${tarball}`, 'next@16', 'react@19', 'react-dom@19']
  const args = ['install', '--no-audit', '--no-fund', ...packages]
  const done = spawnSync('npm', args, { cwd: folder, encoding: 'utf8', timeout: 300_000 })
  if (done.status !== 0) problem = done.stderr || 'npm took too long'
}, 400_000)
afterAll(async () => {
  for (const server of servers) server.kill()
  await database.drop()
  rmSync(folder, { recursive: true, force: true })
})

test('a route handler of Next.js serves the dashboard in production', async (context) => {
  context.skip(problem !== '', `npm cannot install Next.js: ${problem}`)
  const env = { ...process.env, DATABASE_URL: database.url, NEXT_TELEMETRY_DISABLED: '1' }
  const next = join(folder, 'node_modules', 'next', 'dist', 'bin', 'next')
  const built = spawnSync('node', [next, 'build'], { cwd: folder, env, encoding: 'utf8' })
  expect(built).toMatchObject({ status: 0 })

  const args = [next, 'start', '--hostname', '127.0.0.1', '--port', '0']
  const server = spawn('node', args, { cwd: folder, env })
  servers.push(server)
  const address = `${await addressIn(server)}/admin/jobs`
  const page = await fetch(address, { headers: { accept: 'text/html' } })
  const [, source = ''] = /<script[^>]* src="([^"]+)"/.exec(await page.text()) ?? []
  const script = new URL(source, address)
  expect((await fetch(script)).headers.get('content-type')).toContain('text/javascript')
  const session = await fetch(new URL('../api/session', script))
  expect(await session.json()).toMatchObject({ by: 'ada' })
  const changed = await fetch(new URL('../api/queues/pause', script), {
    method: 'POST',
    headers: { 'content-type': 'application/json', origin: new URL(address).origin },
    body: JSON.stringify({ queue: 'mail' }),
  })
  expect(changed.status).toBe(200)
  if (!hasNoBrowser)
    await assertQueuePauses(await browser.open(`${address}?page=queues&id=default`))
}, 600_000)

async function addressIn(server: ChildProcessWithoutNullStreams): Promise<string> {
  for await (const line of createInterface(server.stdout)) {
    const [address] = /http:\/\/127\.0\.0\.1:\d+/.exec(line) ?? []
    if (address !== undefined) return address
  }
  throw new Error('Next.js ended')
}

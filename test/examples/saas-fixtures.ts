import { createHmac } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { ServerResponse } from 'node:http'
import { text } from 'node:stream/consumers'
import { Client } from 'pg'
import { expect, onTestFinished } from 'vitest'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'

export const SECRET = 'a-secret-for-the-test'

export interface User {
  readonly id: string
  readonly email: string
  readonly cookie: string
}

export interface MailProvider {
  readonly url: string
  /** The address and subject of each mail that was sent, sorted. */
  sent(): readonly string[]
  /** The requests that were ignored, because their idempotency key was known. */
  readonly repeated: readonly string[]
  /** Keeps sending mails, but responds only when the returned function is called. */
  hold(): () => void
}

export async function startMailProvider(): Promise<MailProvider> {
  const mails = new Map<unknown, string>()
  const repeated: string[] = []
  let held: ServerResponse[] | undefined
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const { to, subject } = JSON.parse(body)
      const key = request.headers['idempotency-key']
      if (mails.has(key)) repeated.push(`${to}: ${subject}`)
      else mails.set(key, `${to}: ${subject}`)
      if (held === undefined) response.end()
      else held.push(response)
    })
  })
  onTestFinished(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    url: `http://127.0.0.1:${Object(server.address()).port}`,
    sent: () => [...mails.values()].toSorted(),
    repeated,
    hold() {
      held = []
      return () => {
        for (const response of held ?? []) response.end()
        held = undefined
      }
    },
  }
}

export function post(
  url: string,
  body: string | Uint8Array<ArrayBuffer>,
  headers: object = {},
): Promise<Response> {
  const defaults = { 'content-type': 'application/json', connection: 'close' }
  return fetch(url, { method: 'POST', body, headers: { ...defaults, ...headers } })
}

export function postSignup(site: string, name: string, fields: object = {}): Promise<Response> {
  const user = { name, email: `${name}@example.org`, timezone: timezoneAtMidday(), ...fields }
  return post(`${site}/signup`, JSON.stringify(user))
}

/** In this zone, no digest becomes due during the test. */
function timezoneAtMidday(): string {
  const hoursBehind = new Date().getUTCHours() - 12
  return `Etc/GMT${hoursBehind < 0 ? '' : '+'}${hoursBehind}`
}

export async function createUser(site: string, name: string): Promise<User> {
  const response = await postSignup(site, name)
  expect(response.status).toBe(201)
  const cookie = response.headers.get('set-cookie')?.split(';')[0] ?? ''
  return { id: JSON.parse(await response.text()).id, email: `${name}@example.org`, cookie }
}

/** Returns the status of the response. */
export async function pay(site: string, { id }: User, secret: string = SECRET): Promise<number> {
  const body = JSON.stringify({ id: `payment-${id}`, userId: id, cents: 900 })
  const signature = createHmac('sha256', secret).update(body).digest('hex')
  return (await post(`${site}/webhooks/payment`, body, { 'x-signature': signature })).status
}

/** Returns the status of the response. */
export async function upload(
  site: string,
  { cookie }: User,
  csv: string | Uint8Array<ArrayBuffer>,
  type = 'text/csv',
): Promise<number> {
  return (await post(`${site}/imports`, csv, { cookie, 'content-type': type })).status
}

export async function untilAccount(
  site: string,
  { cookie }: User,
  expected: object,
): Promise<void> {
  const read = async () => (await fetch(`${site}/account`, { headers: { cookie } })).json()
  await expect.poll(read, { interval: 200 }).toMatchObject(expected)
}

export interface Lock {
  /** Resolves when another transaction waits for the lock. */
  untilContended(): Promise<unknown>
  release(): Promise<void>
}

/** Leaves a statement uncommitted, to stop the application in the middle of a transaction. */
export async function holdLock(url: string, statement: string): Promise<Lock> {
  const client = new Client(url).on('error', () => {})
  onTestFinished(() => client.end())
  await client.connect()
  const { rows } = await client.query('select pg_backend_pid() as pid')
  await client.query(`begin; ${statement}`)
  const waiters = 'select from pg_stat_activity where $1 = any(pg_blocking_pids(pid))'
  return {
    untilContended: () =>
      until(async () => (await runSql(url, waiters, [rows[0].pid])).length, { every: 100 }),
    release: () => client.end(),
  }
}

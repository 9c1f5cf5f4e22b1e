import type { RequestListener } from 'node:http'
import { dashboard } from 'millrace/dashboard'
import { expect, test } from 'vitest'
import { setup } from '../../support/mill.ts'
import { forward } from '../servers.ts'
import { useBrowser } from './fixture.ts'
import { serve } from './serve.ts'
import { charge, orders } from './shop.ts'

const { open, onCleanup } = useBrowser()

/** Sends each request to the next of the servers, and logs its URL. */
function balancer(origins: readonly string[], log: string[]): RequestListener {
  return (request, response) => {
    const { url = '/', method = 'GET', headers } = request
    const origin = origins[log.length % origins.length] ?? ''
    log.push(`${method} ${url} ${headers.referer ?? ''}`)
    forward(request, response, `${origin}${url}`)
  }
}

test('two servers behind a load balancer handle every action, and no URL contains personal data', async () => {
  const one = await setup()
  onCleanup(one.close)
  const other = await setup({ schema: one.schema })
  onCleanup(other.close)
  const log: string[] = []
  const origins: string[] = []
  for (const { mill } of [one, other]) {
    const board = dashboard(mill, { access: () => 'operate' })
    const served = await serve((request, response) => void board.node(request, response))
    onCleanup(served.close)
    origins.push(served.origin)
  }
  const front = await serve(balancer(origins, log))
  onCleanup(front.close)

  const person = 'ada@example.org'
  await one.mill.enqueueMany(charge, orders(100))
  await one.mill.enqueue(charge, { order: person, amount: 1 }, { dedup: person })
  const page = await open(`${front.origin}/admin/jobs/?page=jobs`)
  const key = page.getByRole('searchbox', { name: 'Key' })
  await key.fill(person)
  await key.press('Enter')
  await page.getByText('1 job matches.').waitFor()
  await page.getByRole('combobox', { name: 'Find' }).fill(person)
  await page.getByRole('option', { name: 'Search jobs for' }).click()
  await page.getByText('1 job matches.').waitFor()
  await page.getByRole('link', { name: 'charge-card' }).click()
  await page.getByRole('definition').getByText(person).waitFor()
  await page.getByRole('button', { name: 'Cancel' }).click()
  await page.getByText('charge-card was cancelled.').waitFor()

  const { items } = await one.mill.jobs.list({ state: 'pending' }, { limit: 100 }).page()
  const ids = JSON.stringify(items.map(({ id }) => id))
  const applied = await page.evaluate<readonly number[]>(`Promise.all(${ids}.map(async (id) => {
    const body = JSON.stringify({ ids: [id] })
    const headers = { 'content-type': 'application/json' }
    const response = await fetch('api/jobs/cancel', { method: 'POST', headers, body })
    return (await response.json()).applied
  }))`)
  expect(applied).toEqual(Array.from({ length: 100 }, () => 1))
  expect(log.length).toBeGreaterThan(100)
  expect(log.filter((line) => /ada|example/.test(decodeURIComponent(line)))).toEqual([])
})

import postgres from 'postgres'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { connect } from '../../../src/client.ts'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import { createEngine } from '../../../src/database/connect.ts'
import type { Database } from '../../../src/database/connect.ts'
import { defineJob, open } from '../../../src/index.ts'
import { openSettings } from '../../../src/open-options.ts'
import { type FreshDatabase, freshDatabase } from '../../support/database.ts'
import { DEFAULT_TEMPLATE } from '../../support/migrated-template.ts'
import { NOON } from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import { rejection } from '../../support/rejection.ts'

const mail = defineJob('mail')
const SETTING = /set_config.{0,30}|\bset local.{0,30}/g

let database: FreshDatabase

beforeAll(async () => {
  database = await freshDatabase(DEFAULT_TEMPLATE)
})
afterAll(() => database.drop())

/** Records what clients send after the handshake. As a pooler, it rejects settings like RDS Proxy. */
async function recordTraffic(route: 'direct' | 'pooler') {
  const requests: string[] = []
  let isWaiting = false
  const proxy = await proxyTo(database.url, {
    reject: (startup) =>
      route === 'pooler' && startup.includes('statement_timeout')
        ? rejection('unsupported startup parameter: options')
        : undefined,
    onData(from, data) {
      if (from === 'client') requests.push(`${isWaiting ? requests.pop() : ''}${String(data)}`)
      isWaiting = from === 'client'
    },
  })
  return Object.assign(proxy, { requests })
}

describe.each([
  { driver: 'node-postgres', sourceOf: (url: string): Database => url, direct: 3, pooler: 3 },
  { driver: 'postgres.js', sourceOf: (url: string) => postgres(url), direct: 4, pooler: 4 },
])('a producer with $driver', ({ sourceOf, ...roundTrips }) => {
  // With a manual clock, no statement depends on the speed of the machine.
  async function openAt(url: string, clock = createManualClock(NOON)) {
    return connect(await createEngine(sourceOf(url)), openSettings({ logger: false }, false), clock)
  }

  test.each(['direct', 'pooler'] as const)(
    'starts and enqueues without a round trip for settings: %s',
    async (route) => {
      await using traffic = await recordTraffic(route)
      await using mill = await openAt(traffic.url)
      await mill.enqueue(mail)
      expect(traffic.requests).toHaveLength(roundTrips[route])
    },
  )

  test.each(['full', 'version'] as const)(
    'sends a pooler no setting from the %s start check to close',
    async (startCheck) => {
      await using traffic = await recordTraffic('pooler')
      await using mill = await open(sourceOf(traffic.url), { startCheck, events: true })
      await mill.enqueue(mail)
      await mill.enqueueMany(mail, [undefined, undefined])
      await Promise.all(
        [1_000, 2_000, 3_000].map((delay) => mill.enqueue(mail, undefined, { delay })),
      )
      await mill.close()
      expect(traffic.requests.join().match(SETTING)).toBeNull()
    },
  )

  test("rereads the queues' defaults behind a pooler without settings or a kept plan", async () => {
    await using traffic = await recordTraffic('pooler')
    const clock = createManualClock(NOON)
    await using mill = await openAt(traffic.url, clock)
    for (let call = 0; call < 3; call += 1) {
      clock.advance(30_000)
      await mill.enqueue(mail)
    }
    expect(traffic.requests.join().match(SETTING)).toBeNull()
    expect(traffic.requests.filter((text) => text.includes('limits_version'))).toHaveLength(4)
  })

  test('still limits the wait for a custom id behind a pooler', async () => {
    await using traffic = await recordTraffic('pooler')
    await using mill = await openAt(traffic.url)
    const { id } = await mill.enqueue(mail)
    await mill.enqueue(mail, undefined, { id })
    expect(traffic.requests.join()).toContain("set local lock_timeout = '1000'")
  })
})

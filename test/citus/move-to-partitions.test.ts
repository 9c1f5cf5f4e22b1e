import { afterAll, beforeAll, expect, test } from 'vitest'
import {
  defineJob,
  defineOutbox,
  defineStream,
  migrations,
  openFleet,
  partitions,
  typed,
} from '../../src/index.ts'
import type { Fleet, JobKind, Mill } from '../../src/index.ts'
import { until } from '../support/until.ts'
import { type Cluster, startCluster } from './cluster.ts'
import { connectTo, distributedNamespace } from './distributed.ts'
import { eventually } from './two-phase-shop.ts'

interface Order {
  readonly tenant: string
  readonly number: number
}

const TENANTS = ['acme', 'globex', 'initech', 'umbrella']
const ORDERS_PER_PHASE = 25
const keyOf = ({ tenant, number }: Order): string => `${tenant} ${number}`
const ship = defineJob('ship', {
  input: typed<Order>(),
  dedup: { key: keyOf, scope: 'record' },
  keep: { completed: '7d' },
})
const remind = defineJob('remind', {
  input: typed<Order>(),
  dedup: { key: keyOf, scope: 'live' },
})
const review = defineJob('review', {
  input: typed<Order>(),
  dedup: { key: keyOf, scope: 'live' },
  signals: { approve: typed<null>() },
})
const updates = defineOutbox('updates', {
  message: typed<Order>(),
  key: ({ tenant }) => tenant,
  onDead: 'continue',
})
const placed = defineStream('placed', { data: typed<Order>() })
let cluster: Cluster

beforeAll(async () => {
  cluster = await startCluster()
  await cluster.coordinator.sql(
    `create table orders (tenant text, number int); select create_distributed_table('orders', 'tenant')`,
  )
})
afterAll(() => cluster.close())

/** The fleet of step 1 of "Move from one server" in docs/reference/citus.md. */
async function createFleet(schema: string): Promise<Fleet> {
  const database = cluster.coordinator.url()
  await using tables = migrations(database, { schema })
  await tables.up()
  for (const index of [0, 1])
    await distributedNamespace(cluster, `${schema}_${index}`, { partitions: 2 })
  const members = { old: { database, schema }, ...partitions(database, 2, { schema }) }
  return await openFleet({ members, logger: false })
}

/** Step 2. */
async function isDrained(old: Mill): Promise<boolean> {
  return (
    (await old.outboxes.list()).length === 0 &&
    (await old.streams.list()).every(({ waiting }) => waiting === 0) &&
    (await old.streams.consumers(placed)).every(({ lag }) => lag === 0)
  )
}

/** Records each effect as `what tenant number`. The old member's deliveries and consumer lag until `catchUp()`. */
async function startWork(fleet: Fleet) {
  const effects: string[] = []
  const record = (what: string, order: Order): void => void effects.push(`${what} ${keyOf(order)}`)
  const hasEffects = new Set<string>()
  let isLagging = true
  async function apply(what: string, order: Order, member: string | undefined): Promise<void> {
    if (member === 'old') await until(() => !isLagging || hasEffects.has(`${what} ${order.tenant}`))
    else hasEffects.add(`${what} ${order.tenant}`)
    record(what, order)
  }
  fleet.onOpen((mill, member) =>
    mill.consume(placed, { as: 'totals', lease: '2m' }, async (events) => {
      for (const { data } of events) await apply('consumed', data, member)
    }),
  )
  await fleet
    .worker({ concurrency: 16 })
    .handle(ship, (order) => record('shipped', order))
    .handle(remind, (order) => record('reminded', order))
    .handle(review, async (order, run) => {
      await run.step('ask', () => record('asked', order))
      await run.waitFor('approve')
      await run.step('finish', () => record('approved', order))
    })
    .deliver(updates, (order, { member }) => apply('delivered', order, member))
    .start()
  return { effects, catchUp: () => void (isLagging = false) }
}

/** Switches to partitions while four tenants place orders. Returns the order numbers of each tenant's effects. */
async function switchUnderLoad(how: 'documented' | 'careless') {
  await using fleet = await createFleet(how)
  const old = await fleet.get('old')
  const { effects, catchUp } = await startWork(fleet)
  const count = (what: string): number => effects.filter((each) => each.startsWith(what)).length
  let isSwitched = false

  /** Step 3. */
  async function memberFor(tenant: string, kind: JobKind, dedupKey: string): Promise<Mill> {
    if (!isSwitched) return old
    const { value } = await old.jobs.count({ kind, dedupKey })
    return value > 0 && how === 'documented' ? old : fleet.for(tenant)
  }
  async function placeOrders(tenant: string, first: number): Promise<void> {
    await using tx = await connectTo(cluster.coordinator.url())
    for (let number = first; number < first + ORDERS_PER_PHASE; number += 1) {
      const order = { tenant, number }
      const mill = isSwitched ? await fleet.for(tenant) : old
      await tx.query('begin')
      await tx.query('insert into orders values ($1, $2)', [tenant, number])
      // Each order also repeats the call for an earlier one, as a webhook does.
      for (const each of [order, { tenant, number: Math.floor(number / 2) }])
        await (await memberFor(tenant, ship, keyOf(each))).in(tx).enqueue(ship, each)
      await mill.in(tx).send(updates, order)
      await mill.in(tx).publish(placed, order)
      await tx.query('commit')
    }
  }
  async function enqueueWaitingJobs(tenant: string): Promise<void> {
    const order = { tenant, number: 0 }
    await (await memberFor(tenant, review, keyOf(order))).enqueue(review, order)
    await (await memberFor(tenant, remind, keyOf(order))).enqueue(remind, order, { delay: '30d' })
  }
  const produce = (first: number): Promise<unknown> =>
    Promise.all(
      TENANTS.flatMap((tenant) => [placeOrders(tenant, first), enqueueWaitingJobs(tenant)]),
    )

  await produce(0)
  await until(() => count('asked') === TENANTS.length)
  expect(await isDrained(old)).toBe(false)
  if (how === 'documented') {
    catchUp()
    await until(() => isDrained(old))
  }
  isSwitched = true
  await produce(ORDERS_PER_PHASE)

  for (const tenant of TENANTS) {
    const dedupKey = keyOf({ tenant, number: 0 })
    await (await memberFor(tenant, review, dedupKey)).signal(review, { dedupKey }, 'approve', null)
  }
  const members = await Promise.all(fleet.list().map(({ name }) => fleet.get(name)))
  for (const mill of members) await mill.jobs.reschedule({ kind: remind }, { delay: 0 })
  const total = TENANTS.length * ORDERS_PER_PHASE * 2
  await eventually(() =>
    expect([count('consumed'), count('approved')]).toEqual([total, TENANTS.length]),
  )
  for (const mill of members) {
    const busy = { kind: ['ship', 'remind', 'updates'], state: ['pending', 'running'] } as const
    await until(async () => (await mill.jobs.count(busy)).value === 0)
    // Every member has had a share of the work.
    expect((await mill.jobs.count({ kind: ship })).value).toBeGreaterThan(0)
  }
  const waitingInOld = await old.jobs.count({ kind: review, waiting: 'suspended' })
  return { effects, waitingInOld: waitingInOld.value }
}

function numbersOf(effects: readonly string[], prefix: string): number[] {
  return effects
    .filter((effect) => effect.startsWith(prefix))
    .map((effect) => Number(effect.split(' ').at(-1)))
}

const ALL = Array.from({ length: ORDERS_PER_PHASE * 2 }, (_, number) => number)
const sorted = (numbers: readonly number[]): number[] => numbers.toSorted((a, b) => a - b)

test('the documented move to partitions loses, doubles and reorders nothing', async () => {
  const { effects, waitingInOld } = await switchUnderLoad('documented')
  expect(waitingInOld).toBe(0)
  for (const tenant of TENANTS) {
    expect(sorted(numbersOf(effects, `shipped ${tenant}`))).toEqual(ALL)
    for (const what of ['delivered', 'consumed'])
      expect(numbersOf(effects, `${what} ${tenant}`)).toEqual(ALL)
    for (const what of ['asked', 'approved', 'reminded'])
      expect(numbersOf(effects, `${what} ${tenant}`)).toEqual([0])
  }
})

test('a switch without the pause and the lookup doubles jobs, reorders messages and events, and strands workflows', async () => {
  const { effects, waitingInOld } = await switchUnderLoad('careless')
  expect(waitingInOld).toBe(TENANTS.length)
  for (const tenant of TENANTS) {
    expect(numbersOf(effects, `shipped ${tenant}`).length).toBeGreaterThan(ALL.length)
    for (const what of ['delivered', 'consumed']) {
      const numbers = numbersOf(effects, `${what} ${tenant}`)
      expect(sorted(numbers)).toEqual(ALL)
      expect(numbers).not.toEqual(ALL)
    }
    for (const what of ['asked', 'reminded'])
      expect(numbersOf(effects, `${what} ${tenant}`)).toEqual([0, 0])
  }
})

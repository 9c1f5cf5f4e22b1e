import { expect, test } from 'vitest'
import { defineHandlers, defineJob, GiveUp, typed } from 'millrace'
import { testMill } from 'millrace/testing'
import { poolOfFile } from '../support/file-database.ts'
import { slowUnless } from '../support/tags.ts'

type Revision = [document: string, revision: number]

const input = typed<Revision>()
const store = defineJob('store', { input })

/** The first revisions of `a` and `b` are dead, and the second revision of `a` has been stored since. */
async function afterOutage(form: 'step' | 'child' | 'merge function') {
  const mill = await testMill({ database: await poolOfFile() })
  const index = defineJob('index', {
    input,
    dedup: { key: ([document]) => document, scope: 'live' },
    merge: form === 'merge function' ? () => 'independent' : undefined,
  })
  const writes: string[] = []
  let isDown = true
  function write(revision: Revision): void {
    if (isDown) throw new GiveUp('down')
    writes.push(revision.join(''))
  }
  const handlers = defineHandlers()
    .handle(store, write)
    .handle(index, async (revision, run) => {
      await run.step('embed', () => null)
      await (form === 'child'
        ? run.call(store, revision)
        : run.step('store', () => write(revision)))
    })
  const { id } = await mill.enqueue(index, ['a', 1])
  await mill.enqueue(index, ['b', 1])
  await mill.drain(handlers)
  isDown = false
  await mill.enqueue(index, ['a', 2])
  await mill.drain(handlers)
  return Object.assign(mill, {
    id,
    written: () => mill.drain(handlers).then(() => writes.toSorted()),
  })
}

test.each(['step', 'child'] as const)(
  'a retry by filter does not let a %s overwrite a newer input of its key',
  async (form) => {
    await using mill = await afterOutage(form)
    const reason = 'older-input'
    const child = { id: expect.any(String), reason, workflow: mill.id }
    const children = form === 'child' ? [child] : []
    for (const dryRun of [true, false]) {
      const { blocked = [] } = await mill.jobs.retry({ state: 'dead' }, { dryRun })
      expect(new Set(blocked)).toEqual(new Set([{ id: mill.id, reason }, ...children]))
    }
    expect(await mill.written()).toEqual(['a2', 'b1'])
  },
)

for (const cause of ['its id', 'force', 'a merge function']) {
  test(`with ${cause}, a retry repeats an older input`, slowUnless(cause !== 'force'), async () => {
    await using mill = await afterOutage(cause === 'a merge function' ? 'merge function' : 'child')
    const which = cause === 'its id' ? mill.id : ({ state: 'dead' } as const)
    await mill.jobs.retry(which, { force: cause === 'force' })
    expect(await mill.written()).toContain('a1')
  })
}

test.each(['step', 'child'] as const)(
  'a %s with an older input is still skipped after the newer job has been deleted',
  { tags: ['slow'] },
  async (form) => {
    await using mill = await afterOutage(form)
    await mill.jobs.remove({ state: 'completed' })
    const { blocked } = await mill.jobs.retry({ state: 'dead' })
    expect(blocked).toContainEqual({ id: mill.id, reason: 'older-input' })
    expect(await mill.written()).toEqual(['a2', 'b1'])
  },
)

test.each([
  [false, ['globex', 'acme']],
  [true, ['globex']],
])(
  'with acrossGroups: %s, a retry after the job of another group leaves %j shipped',
  async (acrossGroups, expected) => {
    await using mill = await testMill({ database: await poolOfFile() })
    const order = defineJob('order', {
      input: typed<string>(),
      group: (tenant) => tenant,
      dedup: { key: 'order 7', scope: 'live', acrossGroups },
    })
    const shipped: string[] = []
    const handlers = defineHandlers().handle(order, async (tenant, run) => {
      await run.step('charge', () => null)
      if (tenant === 'acme' && run.number === 1) throw new GiveUp('down')
      shipped.push(tenant)
    })
    for (const tenant of ['acme', 'globex']) {
      await mill.enqueue(order, tenant)
      await mill.drain(handlers)
    }
    await mill.jobs.retry({ state: 'dead' })
    await mill.drain(handlers)
    expect(shipped).toEqual(expected)
  },
)

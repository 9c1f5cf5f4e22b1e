import { expect, test } from 'vitest'
import { connect } from '../../../src/client.ts'
import { createEngine } from '../../../src/database/connect.ts'
import { definedStatements } from '../../../src/database/statement.ts'
import type { Mill } from '../../../src/index.ts'
import { openSettings } from '../../../src/open-options.ts'
import { setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { slowUnless } from '../../support/tags.ts'
import { CLIENT_FORMS, PRODUCER_FORMS } from './call-forms.ts'
import type { CallForm } from './call-forms.ts'
import { createPlanCounter } from './plan-counter.ts'

// These tests use the real clock, because some calls send other statements with a manual one.

type Place = 'inside' | 'outside'

const SMALL = 'it is planned in well under a millisecond, so a function would save little'

const IN_BOTH_PLACES = {
  enqueue_jobs: 'one small plan serves a whole batch',
  enqueue_alike_jobs: 'the same',
  enqueue_missing_jobs: SMALL,
  place_independent: SMALL,
  newest_journals: SMALL,
  publish_events: SMALL,
  save_offset: SMALL,
  register_schedule: SMALL,
  get_schedule: SMALL,
  remove_schedule: SMALL,
}

/** The statements that are planned for each call inside or outside a transaction, and why that is acceptable. */
const REASONS: Record<Place, Readonly<Record<string, string>>> = {
  inside: {
    ...IN_BOTH_PLACES,
    enqueue_job: 'its plan is small, and a busy client sends enqueue_job_cached instead',
    cancel_in_transaction: 'one lookup; the function cancel_job does the work',
    jobs_of_key: SMALL,
    receivers_of_key: SMALL,
    kinds_of_jobs:
      'its plan is small, and it is sent only if a call with an id has changed nothing',
  },
  outside: {
    ...IN_BOTH_PLACES,
    places_of_jobs: 'its plan is small, and it is sent only if a job was not changed',
    force_cancel_jobs: 'operators use it for stuck jobs, so it is rare',
    list_keyed_newest:
      'only a custom plan drops the unused filters, and a function would copy the SQL of all filters',
  },
}

// The server plans the first five calls on each connection, and a statement may use two connections.
const MAX_CALLS = 12

/** A statement without a table only calls functions, so there is almost nothing to plan. */
function namesTable(name: string): boolean {
  const text = definedStatements().find((each) => each.name === name)?.text ?? ''
  return /\b(into millrace\.|millrace\.\w+\b(?!\())/.test(text)
}

/** Makes a call, and returns the names of the statements that were planned meanwhile. */
type Observe<Caller> = (call: (caller: Caller) => Promise<unknown>) => Promise<readonly string[]>

/**
 * Returns each statement that is planned for every call of a form, with the title of the first such form. A form is
 * repeated only while it plans a statement that is not in the result yet, so most need one call.
 */
async function findPlanned<Caller>(
  mill: Mill,
  forms: readonly CallForm<Caller>[],
  observe: Observe<Caller>,
): Promise<ReadonlyMap<string, string>> {
  const found = new Map<string, string>()
  for (const { title, arrange, call } of forms) {
    let suspects: readonly string[] | undefined
    for (let number = 1; number <= MAX_CALLS && suspects?.length !== 0; number += 1) {
      const key = `${title} ${number}`.replaceAll(/\W+/g, '-')
      const id = await arrange(mill, key)
      const planned = await observe((caller) => call(caller, { key, id }))
      suspects = (suspects ?? planned).filter(
        (name) => planned.includes(name) && !found.has(name) && namesTable(name),
      )
    }
    for (const name of suspects ?? []) found.set(name, title)
  }
  return found
}

type Selector = (form: { readonly isBasic: boolean }) => boolean

async function plannedInside(t: Setup, isSelected: Selector): Promise<ReadonlyMap<string, string>> {
  using statements = watchStatements(t.schema, 'borrowed')
  return await findPlanned(t.mill, PRODUCER_FORMS.filter(isSelected), async (call) => {
    const before = statements.names.length
    await t.sql.query('begin')
    await call(t.mill.in(t.sql))
    await t.sql.query('commit')
    // Nothing is prepared on a connection of the application.
    return statements.names.slice(before)
  })
}

async function plannedOutside(
  t: Setup,
  isSelected: Selector,
): Promise<ReadonlyMap<string, string>> {
  const plans = createPlanCounter()
  const settings = { ...openSettings({ schema: t.schema, logger: false }, false), isChecked: true }
  await using mill = await connect(plans.watch(await createEngine(t.url)), settings, undefined)
  const forms = [...PRODUCER_FORMS, ...CLIENT_FORMS].filter(isSelected)
  return await findPlanned<Mill>(t.mill, forms, async (call) => {
    await call(mill)
    return [...(await plans.count()).keys()]
  })
}

for (const place of ['inside', 'outside'] as const) {
  for (const isBasic of [true, false]) {
    test(
      `${isBasic ? 'basic' : 'all'} calls ${place} a transaction plan a statement each time only for a listed reason`,
      slowUnless(isBasic),
      async () => {
        // By default, the rate of calls decides which statement a plain enqueue sends.
        await using t = await setup({ deferNotify: false })
        const find = place === 'inside' ? plannedInside : plannedOutside
        const planned = await find(t, (form) => form.isBasic || !isBasic)
        const unexplained = [...planned]
          .filter(([name]) => !(name in REASONS[place]))
          .map(([name, title]) => `${name}: ${title}`)
        expect(planned.size).toBeGreaterThan(0)
        expect(
          unexplained,
          'Keep these plans (see docs/contributing/writing-statements.md), or add a reason to REASONS',
        ).toEqual([])
        const unused = Object.keys(REASONS[place]).filter((name) => !isBasic && !planned.has(name))
        expect(unused, 'Remove these entries from REASONS').toEqual([])
      },
    )
  }
}

import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { RECORD_SEPARATOR } from '../../../src/core/json.ts'
import { claimJobs } from '../../../src/worker/claim/send/claim-statements.ts'
import type { ClaimedRow } from '../../../src/worker/claimed-row.ts'
import {
  claimedRows,
  defaultParams,
  defaultsFrom,
  initialDefaults,
} from '../../../src/worker/claim/send/claim-response.ts'
import { PLAIN_TEXT } from '../../support/default-retry.ts'
import { executorOn } from '../../support/executor.ts'
import { NOON, setup } from '../../support/mill.ts'
import { probeParams } from '../../../src/worker/claim/send/due-rows.ts'

const visit = defineJob('visit', { input: typed<number>() })
const call = defineJob('call', { input: typed<number>(), queue: 'calls', lease: '5s' })
const space = {
  queues: ['default', 'calls'],
  kindSets: [{ kinds: ['visit', 'call'], capped: false }],
  queueCaps: new Map<string, number>(),
}
const DEFAULTS = {
  kind: 'visit',
  queue: 'default',
  priority: 5,
  lease_ms: 60_000,
  options: '{"failures":3}',
}

test('a claimed job is complete, whatever columns the response left out', () => {
  const response = {
    ids: 'A,C,B',
    due: [NOON * 1_000, NOON * 1_000, NOON * 1_000 + 1].join(','),
    keys: JSON.stringify([null, 'usual', 'key']),
    unusual: JSON.stringify([['B', 'call', 'calls', 0, 5_000, 2, 1, '{"page":2}']]),
    created: [NOON - 5, NOON - 7].join(','),
    body_ids: 'A,B',
    payloads: ['1', '{"of":"B"}'].join(RECORD_SEPARATOR),
    is_truncated: false,
    stamps: JSON.stringify([['B', null]]),
  }
  expect(
    claimedRows(response, { claim: 1, defaults: DEFAULTS, now: NOON }).map(toPlainRow),
  ).toEqual([
    row({ job_id: 'A', decoded: 1, created_at: NOON - 5 }),
    row({ job_id: 'C', dedup_key: 'usual' }),
    row({
      job_id: 'B',
      kind: 'call',
      queue: 'calls',
      priority: 0,
      lease_ms: 5_000,
      lease_ends_at: NOON + 5_000,
      due_at: NOON + 0.001,
      created_at: NOON - 7,
      dedup_key: 'key',
      run: 2,
      failures: 1,
      options: null,
      decoded: { of: 'B' },
      carry: '{"page":2}',
    }),
  ])
})

test.each([
  ['long ones', [`"${'x'.repeat(300_000)}"`, '1']],
  ['those of a claim with one that is not JSON', ['1', '{']],
])('payloads are decoded together, except for %s', (_, payloads) => {
  const response = {
    ids: 'A,B',
    due: '0,0',
    created: '0,0',
    keys: null,
    unusual: null,
    body_ids: 'A,B',
    payloads: payloads.join(RECORD_SEPARATOR),
    is_truncated: false,
    stamps: null,
  }
  const rows = claimedRows(response, { claim: 1, defaults: DEFAULTS, now: NOON })
  expect(rows.map(({ payload, decoded }) => [payload, decoded])).toEqual(
    payloads.map((text) => [text, undefined]),
  )
})

test('the next claim takes its defaults from the last job, and an empty claim changes nothing', () => {
  const first = initialDefaults(space)
  expect(first).toEqual({ ...DEFAULTS, options: PLAIN_TEXT })
  const last = row({ kind: 'call', queue: 'calls', priority: 0, lease_ms: 5_000 })
  expect(defaultsFrom([row({}), last], first)).toEqual({
    kind: 'call',
    queue: 'calls',
    priority: 0,
    lease_ms: 5_000,
    options: DEFAULTS.options,
  })
  const nothing = {
    ids: null,
    due: null,
    created: null,
    keys: null,
    unusual: null,
    body_ids: null,
    payloads: null,
    is_truncated: false,
    stamps: null,
  }
  expect(
    defaultsFrom(claimedRows(nothing, { claim: 1, defaults: DEFAULTS, now: NOON }), first),
  ).toBe(first)
})

test('the response of a claim leaves out values that equal the defaults, and has all others', async () => {
  await using t = await setup()
  await t.mill.enqueue(visit, 1)
  const called = await t.mill.enqueue(call, 2, { priority: 0 })
  const again = await t.mill.enqueue(visit, 3)
  const stamped = await t.mill.enqueue(visit, 4, { retry: { failures: 2 } })
  await t.sql.query('update ready set run = 3, failures = 2 where job_id = $1', [again.id])
  await using executor = await executorOn(t)
  const claim = async (queue: string, level: number): Promise<readonly unknown[][]> => {
    const probe = { turn: 0, queue, level, kindSet: 0, kinds: ['visit', 'call'], most: 9 }
    const more = { mark_due: '-infinity', mark_id: '', kindSetMax: 9, queue_most: 9 }
    const [response] = await executor.lane('claim').run(claimJobs, {
      ...probeParams([{ ...probe, ...more }]),
      most: 9,
      worker: 'w',
      now: '2100-01-01T00:00:00Z',
      claim: 1,
      idle: 0,
      due_before: '2100-01-01T00:00:00Z',
      ...defaultParams(initialDefaults(space)),
    })
    return [parseArray(response?.unusual), parseArray(response?.stamps)]
  }
  expect(await claim('default', 5)).toEqual([
    [[again.id, 'visit', 'default', 5, 60_000, 4, 2, null]],
    [[stamped.id, '{"failures":2,"chosen":["failures"]}', null, null]],
  ])
  expect(await claim('calls', 0)).toEqual([
    [[called.id, 'call', 'calls', 0, 5_000, 1, 0, null]],
    [[called.id, '{"failures":50,"leaseMs":5000,"backoff":{"capMs":600000}}', null, null]],
  ])
  expect(await claim('default', 5)).toEqual([[], []])
})

function parseArray(text: string | null | undefined): unknown[] {
  const list: unknown = JSON.parse(text ?? '[]')
  if (!Array.isArray(list)) throw new TypeError('expected an array')
  return list
}

/** A claimed row reads what it shares with others through getters. */
function toPlainRow(claimed: ClaimedRow): ClaimedRow {
  const { job_id, run, kind, queue, priority, failures, due_at, lease_ms, lease_ends_at } = claimed
  const { payload, decoded, options, carry, claim, created_at, dedup_key } = claimed
  const fields = { run, kind, queue, priority, failures, due_at, lease_ms, lease_ends_at }
  return { job_id, ...fields, payload, decoded, options, carry, claim, created_at, dedup_key }
}

function row(own: Partial<ClaimedRow>): ClaimedRow {
  return {
    job_id: 'A',
    claim: 1,
    run: 1,
    failures: 0,
    due_at: NOON,
    created_at: NOON,
    dedup_key: null,
    lease_ends_at: NOON + 60_000,
    payload: null,
    carry: null,
    ...DEFAULTS,
    ...own,
  }
}

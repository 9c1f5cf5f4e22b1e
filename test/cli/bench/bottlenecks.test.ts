import { expect, test } from 'vitest'
import { adviceOf, describeBottleneck, formatMs } from '../../../src/cli/bench/bottlenecks.ts'
import type { BenchResults, Phase } from '../../../src/cli/bench/results.ts'

const results: BenchResults = {
  server: { version: '18.4', synchronousCommit: 'on' },
  roundTripMs: 0.1,
  commitMs: 0.7,
  phases: [],
  latency: { jobs: 100, p50: 2, p99: 5 },
}

const oneByOne: Phase = {
  name: 'one-by-one',
  title: 'enqueue, one by one',
  jobs: 100,
  elapsedMs: 100,
  nodeMs: 20,
}
const drain: Phase = {
  name: 'drain',
  title: 'drain',
  jobs: 10_000,
  elapsedMs: 1_000,
  nodeMs: 950,
}

test.each<readonly [what: string, phase: Phase, overrides: Partial<BenchResults>, bound: string]>([
  ['a commit that takes most of the time', oneByOne, {}, 'the commit, 0.70 ms of 1.0 ms'],
  [
    'a round trip that takes most of the time',
    oneByOne,
    { commitMs: 0.5, roundTripMs: 0.8 },
    'the round trip, 0.80 ms of 1.0 ms',
  ],
  ['neither', oneByOne, { commitMs: 0.3 }, 'the statement, 1.0 ms including a commit of 0.30 ms'],
  ['a busy process', drain, {}, 'this process, 95 % of a core'],
  [
    'a process that waits',
    { ...drain, nodeMs: 400 },
    {},
    'the server or the network; this process uses 40 % of a core',
  ],
])('the bottleneck of a phase: %s', (_what, phase, overrides, bound) => {
  expect(describeBottleneck(phase, { ...results, ...overrides })).toBe(bound)
})

test.each<readonly [what: string, overrides: Partial<BenchResults>, advice: RegExp]>([
  ['a slow commit', { commitMs: 5 }, /^A commit takes 5\.0 ms, .* at most 200 jobs\/s/],
  ['a server far away', { roundTripMs: 2.5 }, /^Each statement waits 2\.5 ms/],
  [
    'callers that share',
    { phases: [oneByOne, { ...oneByOne, name: 'callers', jobs: 2_000 }] },
    /enqueue 20 × as many/,
  ],
  [
    'a concurrency that helps',
    { phases: [{ ...drain, name: 'drain-default', jobs: 5_000 }, drain] },
    /^The higher concurrency runs 2\.0 ×/,
  ],
  [
    'one that does not',
    { phases: [{ ...drain, name: 'drain-default' }, drain] },
    /^A higher concurrency gains little/,
  ],
  ['a busy worker', { phases: [drain] }, /A second process helps/],
  [
    'a busy server',
    { phases: [{ ...drain, nodeMs: 300 }] },
    /^More worker processes help only if the server/,
  ],
  [
    'commits that are not waited for',
    { server: { version: '18.4', synchronousCommit: 'off' } },
    /^synchronous_commit is off/,
  ],
])('advice: %s', (_what, overrides, advice) => {
  const lines = adviceOf({ ...results, ...overrides })
  expect(lines.some((line) => advice.test(line))).toBe(true)
})

test('without a clear bottleneck there is no advice', () => {
  expect(adviceOf(results)).toEqual([])
})

test.each<readonly [number, string]>([
  [0.123, '0.12 ms'],
  [5.26, '5.3 ms'],
  [123.4, '123 ms'],
])('%d milliseconds are printed as %s', (value, text) => {
  expect(formatMs(value)).toBe(text)
})

// @module-tag slow
import { expect, test } from 'vitest'
import { filesIn, findSource, HANDLER_CODE, sourcesIn } from '../crashes/sources.ts'
import type { Location, Source } from '../crashes/sources.ts'
import { FIRST_WORKFLOW } from './first-workflow.ts'
import { JOB_SCENARIOS } from './job-scenarios.ts'
import { WORKFLOW_SCENARIOS } from './workflow-scenarios.ts'

const EXEMPTIONS: Readonly<Record<string, readonly Location[]>> = {
  'It only prints or computes.': [
    ['README.md', '.handle(welcome'],
    ['docs/guide/getting-started.md', '.handle(greet'],
    ['docs/guide/live-output.md', '.handle(report'],
    ['docs/guide/live-output.md', '.handle(ask'],
    ['docs/guide/looking-inside.md', '.handle(report'],
    ['docs/guide/nestjs.md', '@Handle(welcome'],
    ['docs/guide/workers.md', '.handle(primes'],
    ['docs/reference/job-options.md', '.handle(bill'],
  ],
  'A consumer has no attempts to use up: its events stay until a batch commits.': [
    ['docs/guide/streams-and-projections.md', 'search.example.com'],
  ],
  'It uses only the database.': [
    ['docs/guide/multi-tenant-applications.md', '.handle(createInvoice'],
    ['docs/guide/nestjs.md', 'run.transaction(this.txHost'],
    ['docs/guide/pause-and-carry.md', '.handle(notifyAll'],
    ['docs/guide/streams-and-projections.md', 'insert into totals'],
    ['docs/guide/streams-and-projections.md', 'update documents'],
    ['docs/guide/transactions.md', 'balance + $1'],
    ['docs/guide/transactions.md', '// Wrong: two jobs'],
    ['docs/guide/transactions.md', 'and not booked'],
    ['docs/guide/transactions.md', 'on conflict (payment)'],
    ['docs/guide/transactions.md', '.handle(bookOnce'],
    ['docs/guide/transactions.md', '.handle(expire'],
    ['docs/guide/transactions.md', 'run.transaction(sql'],
    ['docs/guide/transactions.md', 'run.enqueue(sendTracking'],
    ['docs/guide/workflows.md', "run.transaction('book'"],
  ],
  "It is part of a handler, whose kind and retries are the reader's own.": [
    ['docs/guide/changing-workflows.md', 'polish the draft'],
    ['docs/guide/signals-and-children.md', 'run.callMany('],
  ],
}

// The blocks of these pages are tests themselves.
const TESTING_PAGES = new Set([
  'docs/guide/testing.md',
  'docs/guide/crash-tests.md',
  'docs/reference/testing.md',
])

const lineOf = ({ path, line }: Source): string => `${path}:${line}`

test('each handler of the README and the manual has an outage scenario or an exemption', () => {
  const scenarios = [FIRST_WORKFLOW, ...JOB_SCENARIOS, ...WORKFLOW_SCENARIOS]
  const tested = new Set(scenarios.map(({ at }) => lineOf(findSource(at))))
  const untested = ['README.md', ...filesIn('docs/guide'), ...filesIn('docs/reference')]
    .filter((path) => !TESTING_PAGES.has(path))
    .flatMap(sourcesIn)
    .filter(({ code }) => HANDLER_CODE.test(code))
    .map(lineOf)
    .filter((line) => !tested.has(line))
  const exempt = Object.values(EXEMPTIONS).flat().map(findSource).map(lineOf)
  expect(untested.toSorted()).toEqual(exempt.toSorted())
})

// @module-tag slow
import { defineHandlers, defineJob } from 'millrace'
import { expect, onTestFinished, test, vi } from 'vitest'
import { EXAMPLE_SCENARIOS } from '../../examples/crash-scenarios.ts'
import { EDITOR_SCENARIOS } from '../../examples/editor-scenarios.ts'
import { runProgram } from '../../support/program.ts'
import { JOB_SCENARIOS } from './job-scenarios.ts'
import { LIBRARY_SCENARIOS } from './library-scenarios.ts'
import { MIGRATION_SCENARIOS } from './migration-scenarios.ts'
import { parseCode } from './parse.ts'
import { CURE_SCENARIOS, UNGUARDED_BOOKING } from './race-scenarios.ts'
import { runScenario } from './scenario.ts'
import { filesIn, findSource, HANDLER_CODE, sourcesIn } from './sources.ts'
import type { Location, Source } from './sources.ts'
import { WORKFLOW_SCENARIOS } from './workflow-scenarios.ts'

const NOT_A_JOB = 'crashTest disturbs jobs, not the consumers of streams.'

const EXEMPTIONS: readonly (readonly [Location, reason: string])[] = [
  [['docs/guide/streams-and-projections.md', 'insert into totals'], NOT_A_JOB],
  [['docs/guide/streams-and-projections.md', 'update documents'], NOT_A_JOB],
  [['docs/guide/streams-and-projections.md', 'search.example.com'], NOT_A_JOB],
  [UNGUARDED_BOOKING, 'It is wrong on purpose, as races.test.ts shows.'],
  [['examples/ai-report/README.md', 'run.patched('], 'It is an edit of report.ts for a deploy.'],
  [['src/mill.ts', "'totals', transaction"], NOT_A_JOB],
  [['src/mill.ts', "'totals', signal"], NOT_A_JOB],
  [['src/worker/steps/workflow-run.ts', 'run.gather('], 'Its step only reads.'],
  [['src/testing/crash/crash-test.ts'], 'It is a crash test.'],
  [
    ['src/worker/run/handler/public-types.ts', 'run.transaction(sql'],
    'It needs a server. The two other overloads run the same update.',
  ],
]

// These examples contain their crash tests, which need their own packages.
const SELF_TESTED: readonly Location[] = [
  ['examples/chat/answer.ts'],
  ['examples/saas/src/handlers.ts'],
  // In test/recipes/prisma.
  ['docs/guide/multi-tenant-applications.md', '.handle(createInvoice'],
  ['docs/guide/multi-tenant-applications.md', '.deliver(webhooks'],
]

// The blocks of these pages are tests themselves.
const TESTING_PAGES = new Set(['docs/guide/testing.md', 'docs/guide/crash-tests.md'])

/** A page that quotes an example has the same handler, which needs only one scenario. */
function handlerOf({ code }: Source): string {
  const { handlers, body } = parseCode(code)
  // The compiler adds a number to a name that shadows another.
  return (handlers.join('\n') || body).replaceAll(/(?<=[a-z])\d\b/g, '')
}

test('each handler of the manual, the examples and the doc comments has a scenario or an exemption', () => {
  const scenarios = [
    JOB_SCENARIOS,
    MIGRATION_SCENARIOS,
    WORKFLOW_SCENARIOS,
    EXAMPLE_SCENARIOS,
    EDITOR_SCENARIOS,
    LIBRARY_SCENARIOS,
    CURE_SCENARIOS,
  ]
  const locations = [...scenarios.flat().map(({ at }) => at), ...SELF_TESTED]
  const tested = new Set(locations.map((at) => handlerOf(findSource(at))))
  const untested = [
    'README.md',
    ...filesIn('docs/guide'),
    ...filesIn('examples'),
    ...filesIn('src'),
  ]
    .filter((path) => !TESTING_PAGES.has(path) && !path.endsWith('.test.ts'))
    .flatMap(sourcesIn)
    .filter((source) => HANDLER_CODE.test(source.code) && !tested.has(handlerOf(source)))
  expect(linesOf(untested)).toEqual(linesOf(EXEMPTIONS.map(([at]) => findSource(at))))
})

function linesOf(sources: readonly Source[]): readonly string[] {
  return sources.map(({ path, line }) => `${path}:${line}`).toSorted()
}

test('a scenario reports a mistake that crashTest only prints', async () => {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  onTestFinished(() => write.mockRestore())
  const approval = defineJob('approval', { dedup: 'a', merge: 'keep' })
  const handlers = defineHandlers().handle(approval, (_input, run) => run.log(run.inputId))
  const mistakes = await runScenario({
    title: 'a handler reads the id of an input that is kept',
    at: ['examples/hello.ts'],
    async run(mill) {
      await mill.enqueue(approval)
      await mill.drain(handlers)
    },
  })
  expect(mistakes).toContain('input-id-with-keep (undisturbed)')
})

test.each(['open', 'testMill'])(
  'a mistake on a client from %s() is in the error output of a runnable block',
  async (open) => {
    const { err } = await runProgram(`
      import { defineJob, open } from 'millrace'
      import { testMill } from 'millrace/testing'
      await using mill = await ${open}()
      await mill.enqueue(defineJob('late'), undefined, { delay: '2h', expires: new Date(Date.now() + 60_000) })`)
    expect(err).toContain('code="expires-before-due"')
  },
)

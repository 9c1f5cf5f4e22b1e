import { createHash } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { simulate } from '../simulation/simulate.ts'
import { check, hasHappened } from './check.ts'
import type { Violation } from './check.ts'
import { combinationText, tuplesOf } from './combinations.ts'
import type { Combination } from './dimensions.ts'
import { expectedFailureOf } from './expected-failures.ts'
import type { History } from './history.ts'
import { now, only } from './log.ts'
import { wasInterrupted } from './rules/isolation.ts'
import { bySize, shrink } from './shrink.ts'
import { startSite } from './site.ts'
import type { Site, SiteOptions } from './site.ts'
import { runWave, waveKey } from './wave.ts'

export interface CombinedOptions extends SiteOptions {
  readonly combinations: readonly Combination[]
  /** Simulates the trials with this seed. Without it, they run on real processes. */
  readonly simulationSeed?: number | undefined
  /** 2 reports the coverage of pairs, 3 that of triples. */
  readonly strength: number
  /** No wave of new combinations starts after this time. */
  readonly durationMs: number
  /** Nor after the first violation. */
  readonly bails: boolean
  /** For how many rules a failure is shrunk. */
  readonly maxShrinks: number
}

export interface CombinedReport {
  readonly planned: number
  /** The tuples of the trials whose events were observed. */
  readonly covered: number
  /** The faults of the topology that did not happen before the last trial ended. */
  readonly missedFaults: number
  readonly failures: readonly string[]
  /** The reasons of the expected failures that occurred. */
  readonly expectedFailures: ReadonlySet<string>
  /** A hash of all histories. */
  readonly digest: string
}

interface Result {
  readonly combination: Combination
  readonly history: History
  readonly violations: readonly Violation[]
  readonly expectedFailures: readonly string[]
  readonly wave: readonly Combination[]
}

interface RoundOptions extends Partial<Pick<CombinedOptions, 'bails' | 'print'>> {
  readonly size: number
  readonly end: number
}

interface WaveRunner {
  readonly concurrency: number
  run(wave: readonly Combination[]): Promise<readonly History[]>
}

/** A trial whose event did not happen is repeated in smaller waves, and fails in the last. */
const WAVE_SIZES = [45, 12, 4, 2] as const
const HISTORIES = 'build/combined'
const MISSED: Violation = { rule: 'coverage', message: 'the planned event did not happen' }

/** Runs the combinations on servers of its own, and checks them against the guarantees. */
export async function combined(options: CombinedOptions): Promise<CombinedReport> {
  const { combinations, strength, print } = options
  await using site = options.simulationSeed === undefined ? await startSite(options) : undefined
  const runner = createRunner(site, options)
  const results: Result[] = []
  const histories: History[] = []
  let [left, end] = [combinations, now() + options.durationMs]
  for (const size of WAVE_SIZES) {
    const round = await runAll(runner, left, { size, end, bails: options.bails, print })
    histories.push(...round.map(({ history }) => history))
    const missed = round.filter(({ violations }) => violations.includes(MISSED))
    const repeated = size === WAVE_SIZES.at(-1) ? [] : missed
    results.push(...round.filter((result) => !repeated.includes(result)))
    if (round.length > 0) print(`${round.length} trials, ${missed.length} without their event`)
    if (options.bails && results.some(isViolated)) break
    left = repeated.map(({ combination }) => combination)
    end = Infinity
  }
  const count = (rows: readonly Combination[]): number =>
    new Set(rows.flatMap((row) => tuplesOf(row, strength))).size
  const observed = results.filter(({ history }) => hasHappened(history))
  const planned = count(combinations)
  const covered = count(observed.map(({ combination }) => combination))
  const runs = results.reduce((sum, { history }) => sum + history.runs.length, 0)
  print(`${runs} runs covered ${covered} of ${planned} sets of ${strength} features`)
  if (site?.outages.spans.length) print(outageText(histories))
  const digest = digestOf(histories)
  if (site === undefined) print(`digest of the histories: ${digest}`)
  const expectedFailures = new Set(results.flatMap((result) => result.expectedFailures))
  for (const reason of expectedFailures) {
    const { length } = results.filter((result) => result.expectedFailures.includes(reason))
    print(`expected failure in ${length} trials: ${reason}`)
  }
  const missedFaults = site?.missedFaults() ?? 0
  const failures = [...(await describeFailures(runner, results, options)), ...(site?.errors ?? [])]
  return { planned, covered, missedFaults, failures, expectedFailures, digest }
}

function createRunner(site: Site | undefined, options: CombinedOptions): WaveRunner {
  // A real wave mostly waits for leases and timeouts. A simulated one keeps one core busy.
  if (site !== undefined) return { concurrency: 3, run: (wave) => runWave(site, wave) }
  return {
    concurrency: availableParallelism(),
    async run(wave) {
      try {
        return await simulate('combined/simulated-wave.ts', options.simulationSeed ?? 0, wave)
      } catch (cause) {
        throw new Error(`a wave did not finish: ${commandOf(wave, options)}`, { cause })
      }
    },
  }
}

function commandOf(
  wave: readonly Combination[],
  { simulationSeed, topology }: CombinedOptions,
): string {
  return [
    'npm run torture -- combined',
    simulationSeed === undefined ? '--time real' : `--time simulated --seed ${simulationSeed}`,
    ...(topology === undefined ? [] : [`--topology ${topology}`]),
    ...wave.map((combination) => `--only ${combinationText(combination)}`),
  ].join(' ')
}

function digestOf(histories: readonly History[]): string {
  const hash = createHash('sha256')
  for (const history of histories) hash.update(JSON.stringify(history))
  return hash.digest('hex').slice(0, 16)
}

function outageText(histories: readonly History[]): string {
  const runs = histories.flatMap((each) => each.runs.filter((run) => wasInterrupted(each, run)))
  const commits = histories.flatMap(({ facts }) => only(facts, 'in-doubt'))
  const probes = [...new Set(histories.map(({ outages }) => outages?.probes ?? []))].flat()
  return `outages met ${runs.length} runs, ${commits.length} commits of enqueues and ${only(probes, 'probe-sent').length} probes; processes lagged ${only(probes, 'lagged').length} times`
}

async function runAll(
  runner: WaveRunner,
  combinations: readonly Combination[],
  { size, end, bails, print }: RoundOptions = { size: WAVE_SIZES[0], end: Infinity },
): Promise<readonly Result[]> {
  const waves: Combination[][] = []
  for (const combination of combinations) {
    const wave = waves.findLast(([first]) => first && waveKey(first) === waveKey(combination))
    if (wave === undefined || wave.length === size) waves.push([combination])
    else wave.push(combination)
  }
  // In the order of the waves, because the next round must not depend on which one ended first.
  const results: (readonly Result[])[] = []
  const pending = waves.entries()
  async function runWaves(): Promise<void> {
    for (const [index, wave] of pending) {
      if (now() >= end || (bails && results.flat().some(isViolated))) return
      results[index] = (await runner.run(wave)).map((history) => resultOf(history, wave))
      print?.(`wave ${index + 1} of ${waves.length}: ${summaryOf(results[index])}`)
    }
  }
  await Promise.all(Array.from({ length: runner.concurrency }, runWaves))
  return results.flat()
}

/** Names the rules at once, because an error in a later wave would end the run without a report. */
function summaryOf(results: readonly Result[]): string {
  const failed = results.filter(isViolated)
  const rules = new Set(failed.flatMap(({ violations }) => violations.map(({ rule }) => rule)))
  const count = `${failed.length} of ${results.length} trials failed`
  return rules.size === 0 ? count : `${count} (${[...rules].join(', ')})`
}

function isViolated({ violations }: Result): boolean {
  return violations.some((violation) => violation !== MISSED)
}

function resultOf(history: History, wave: readonly Combination[]): Result {
  const { name: _, ...combination } = history.trial
  const all = check(history)
  const found = all.filter((each) => expectedFailureOf(history, each) === undefined)
  const expectedFailures = all.flatMap((each) => expectedFailureOf(history, each)?.reason ?? [])
  const violations = found.length > 0 || hasHappened(history) ? found : [MISSED]
  return { combination, history, violations, expectedFailures, wave }
}

/** One text for each violated rule. */
async function describeFailures(
  runner: WaveRunner,
  results: readonly Result[],
  options: CombinedOptions,
): Promise<readonly string[]> {
  const { maxShrinks, print } = options
  const texts: string[] = []
  const rules = new Set(results.flatMap(({ violations }) => violations.map(({ rule }) => rule)))
  for (const rule of rules) {
    const violationOf = ({ violations }: Result) => violations.find((each) => each.rule === rule)
    const failed = results
      .filter(violationOf)
      .toSorted((a, b) => bySize(a.combination, b.combination))
    const [first] = failed
    if (first === undefined) continue
    const lines = failed.map(
      (each) =>
        `  ${combinationText(each.combination)}\n    ${violationOf(each)?.message}\n    ${save(each, options)}`,
    )
    const found = [`VIOLATION of ${rule} in ${failed.length} trials`, ...lines.slice(0, 5)].join(
      '\n',
    )
    print(found)
    const rerun = async (candidates: readonly Combination[]) =>
      (await runAll(runner, candidates)).filter(violationOf).map(({ combination }) => combination)
    const isShrunk = texts.length < maxShrinks
    const smallest = isShrunk ? await shrink(first.combination, rerun) : first.combination
    const command = commandOf([smallest], options)
    const advice = `  smallest combination${isShrunk ? '' : ' seen'}: ${command}`
    print(advice)
    texts.push(`${found}\n${advice}`)
  }
  return texts
}

/** Writes the evidence as JSON lines, and beside it a script that repeats the wave. Returns a line that names both. */
function save({ history, violations, wave }: Result, options: CombinedOptions): string {
  const { trial, facts, jobs, children, outages } = history
  const path = `${HISTORIES}/${digestOf([history])}-${trial.name}`
  const lines = [
    trial,
    ...violations,
    ...facts,
    ...jobs,
    ...children,
    ...(outages ? [outages] : []),
  ]
  mkdirSync(HISTORIES, { recursive: true })
  writeFileSync(`${path}.sh`, `${commandOf(wave, options)} --shrink 0\n`)
  writeFileSync(`${path}.jsonl`, lines.map((line) => `${JSON.stringify(line)}\n`).join(''))
  return `${path}.jsonl (repeat its wave with: sh ${path}.sh)`
}

import { verdictOn } from '../compare/goals.ts'
import type { Bound, Verdict } from '../compare/goals.ts'
import { markdown } from '../compare/tables.ts'
import { median } from '../median.ts'
import { spreadFailures } from '../spread.ts'
import { BEFORE, HEADINGS } from './case.ts'
import type { Case, Figure, Lookup, Sample } from './case.ts'

export interface GoalResult {
  readonly case: string
  readonly what: string
  readonly bound: Bound
  readonly before: number | null
  readonly measured: number | null
  readonly verdict: Verdict
}

const COSTS: readonly Figure[] = [
  'statements',
  'rows',
  'bytes',
  'connections',
  'serverMs',
  'nodeMs',
]

export function judgeGoals(cases: readonly Case[], samples: readonly Sample[]): GoalResult[] {
  return cases.flatMap(({ name, goals }) =>
    goals.map(({ what, bound, measure }) => {
      const measured = measure(createLookup(samples, name, 'millrace'))
      const before = measure(createLookup(samples, name, BEFORE))
      return { case: name, what, bound, before, measured, verdict: verdictOn(bound, measured) }
    }),
  )
}

export function goalsText(results: readonly GoalResult[]): string {
  const hasBefore = results.some(({ before }) => before !== null)
  const lines = results.map((result) => [
    `${result.case}: ${result.what}`,
    `${result.bound.sign} ${result.bound.value}`,
    ...(hasBefore ? [cell(result.before)] : []),
    cell(result.measured),
    result.verdict,
  ])
  const headings = ['', 'goal', ...(hasBefore ? ['before'] : []), 'measured', '']
  return ['### Goals', '', ...markdown(headings, lines)].join('\n')
}

/** The medians of one case, as a table in Markdown. */
export function caseText(
  { name, title, figures, isParallel }: Case,
  samples: readonly Sample[],
): string {
  const columns = name === 'soak' ? figures : [...figures, ...COSTS]
  const lines = new Map<string, readonly string[]>()
  for (const { variant, contender } of samples.filter((sample) => sample.case === name)) {
    const at = createLookup(samples, name, contender)
    const label = `${variant}, ${contender}`
    lines.set(label, [label, ...columns.map((figure) => cell(at(variant, figure)))])
  }
  // Parallel measurements end in any order.
  const rows =
    isParallel === true
      ? [...lines].toSorted(([one], [other]) => one.localeCompare(other))
      : [...lines]
  const headings = ['', ...columns.map((figure) => HEADINGS[figure])]
  return [
    `### ${name}: ${title}`,
    '',
    ...markdown(
      headings,
      rows.map(([, cells]) => cells),
    ),
  ].join('\n')
}

/** The main figures of all cases that name some, with a column for each contender. Empty without such cases. */
export function summaryText(cases: readonly Case[], samples: readonly Sample[]): string {
  const contenders = [...new Set(samples.map(({ contender }) => contender))]
  const lines = cases.flatMap(({ name, variants, summary = [] }) =>
    summary.flatMap((figure) =>
      variants.map((variant) => [
        `\`${name}\`: ${variant.name}`,
        HEADINGS[figure],
        ...contenders.map((each) => cell(createLookup(samples, name, each)(variant.name, figure))),
      ]),
    ),
  )
  if (lines.length === 0) return ''
  return ['### Summary', '', ...markdown(['Case', 'Unit', ...contenders], lines)].join('\n')
}

/** The rates that differ widely between rounds. */
export function unstableRates(samples: readonly Sample[]): readonly string[] {
  const rounds = Map.groupBy(samples, (each) => `${each.case}, ${each.variant}, ${each.contender}`)
  return [...rounds].flatMap(([what, ofOne]) =>
    spreadFailures(
      what,
      ofOne.flatMap(({ figures }) => figures['rate'] ?? []),
    ),
  )
}

function createLookup(samples: readonly Sample[], name: string, own: string): Lookup {
  return (variant, figure, peer) => {
    const values = samples
      .filter((each) => each.case === name && each.variant === variant)
      .filter(({ contender }) => contender === (peer ?? own))
      .flatMap(({ figures }) => figures[figure] ?? [])
    return values.length === 0 ? null : median(values)
  }
}

function cell(value: number | null): string {
  if (value === null) return '–'
  if (value > 0 && value < 0.1) return value.toPrecision(2)
  if (value < 100 && !Number.isInteger(value)) return value.toFixed(value < 10 ? 2 : 1)
  return Math.round(value).toLocaleString('en-US').replaceAll(',', ' ')
}

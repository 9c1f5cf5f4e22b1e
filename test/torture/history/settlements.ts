import { groupBy, runName } from './history.ts'
import type { FactOf, History } from './history.ts'

/**
 * The response to a settlement matches the records: one that applied is recorded once with its
 * outcome, and one that missed changed nothing. No run is settled twice.
 */
export function settlementViolations(history: History): readonly string[] {
  const records = groupBy(history.of('recorded'), ownerKey)
  const settled = history.of('settled')
  const applied = groupBy(
    settled.filter((each) => each.applied),
    ownerKey,
  )
  const twice = [...applied.values()]
    .filter(({ length }) => length > 1)
    .flatMap(([first]) => first ?? [])
  const started = new Set(history.of('started').map(ownerKey))
  // A run that is stopped while its input is read is taken back, and leaves no record.
  const isTakenBack = (each: FactOf<'settled'>): boolean =>
    ['cancelled', 'released'].includes(each.outcome) && !started.has(ownerKey(each))
  return [
    ...twice.map((each) => `${runName(each)} was settled twice by ${each.worker}`),
    ...settled.flatMap((each) => {
      const found = records.get(ownerKey(each)) ?? []
      const isThere = found.some(({ outcome }) => outcome === each.outcome)
      if (each.applied === isThere || (each.applied && isTakenBack(each))) return []
      const prefix = `${runName(each)}: ${each.worker} got the response that "${each.outcome}"`
      return [
        each.applied
          ? `${prefix} applied, and it is not recorded`
          : `${prefix} missed, and it is recorded`,
      ]
    }),
  ]
}

function ownerKey({
  job,
  run,
  worker,
}: {
  readonly job: string
  readonly run: number
  readonly worker: string
}): string {
  return `${job} ${run} ${worker}`
}

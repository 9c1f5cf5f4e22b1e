/** The most runs at one instant. A run whose `end` is null is still running. */
export function maxRunning(runs) {
  const changes = runs
    .flatMap(({ start, end }) => [[start, 1], ...(end === null ? [] : [[end, -1]])])
    .toSorted((one, other) => one[0] - other[0] || one[1] - other[1])
  let [running, max] = [0, 0]
  for (const [, change] of changes) {
    running += change
    max = Math.max(max, running)
  }
  return max
}

/** The same for the group with the most. Null without groups. */
export function maxRunningInGroup(runs) {
  const groups = new Set(runs.flatMap(({ group }) => group ?? []))
  if (groups.size === 0) return null
  return Math.max(
    ...[...groups].map((name) => maxRunning(runs.filter(({ group }) => group === name))),
  )
}

/** The most of these ascending times in any window of `windowMs`. */
export function maxInWindow(times, windowMs) {
  let [first, max] = [0, 0]
  for (const [index, time] of times.entries()) {
    while (time - times[first] >= windowMs) first += 1
    max = Math.max(max, index - first + 1)
  }
  return max
}

/** Counts the handlers that run in this process. It keeps no runs, so that a fast drain does not pay for them. */
export function createPeakMeter() {
  const byGroup = new Map()
  let [running, peak, groupPeak] = [0, 0, 0]
  return {
    add(group, change) {
      running += change
      peak = Math.max(peak, running)
      if (group === undefined) return
      const count = (byGroup.get(group) ?? 0) + change
      byGroup.set(group, count)
      groupPeak = Math.max(groupPeak, count)
    },
    figures: () => ({ peak, groupPeak: groupPeak === 0 ? null : groupPeak }),
  }
}

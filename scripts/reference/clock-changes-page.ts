import { CLOCK_CHANGES } from '../../test/schedules/time/clock-changes.ts'
import type { ClockChange } from '../../test/schedules/time/clock-changes.ts'

const HEAD = `# Clock changes

This page shows when cron schedules fire on the days when daylight saving time starts or ends. There are two rules:

- A pattern with specific hours (\`30 2 * * *\`) fires once. If the clock skips its time, it fires at the end of the gap. If
  its time occurs twice, it fires at the first occurrence.
- A pattern that matches every hour (\`*/15 * * * *\`) follows elapsed time, so it fires in both occurrences of a repeated hour.

Changing a schedule's \`timezone\` [keeps its next local time](schedules.md#intervals-and-time-zones).

See [Schedules](../guide/schedules-and-time-zones.md#when-clocks-change) for intervals. Each table lists all fire times in a
period, in local time with the UTC offset. \`npm run reference\` generates this page from the test cases.
`

/** `docs/reference/clock-changes.md`: the values that the tests check. */
export function clockChangesPage(): string {
  const groups = new Map<string, ClockChange[]>()
  for (const each of CLOCK_CHANGES) {
    const title = `${each.zone}: ${each.change}`
    groups.set(title, [...(groups.get(title) ?? []), each])
  }
  const sections = [...groups].map(([title, changes]) => section(title, changes))
  return `${HEAD}${sections.join('')}`
}

function section(title: string, changes: readonly ClockChange[]): string {
  const rows = changes.map(({ cron, from, to, zone, fires }) => {
    const local = fires.map((at) => localText(at, zone)).join('<br>')
    return `| \`${cron}\` | ${local} | ${localText(from, zone)} to<br>${localText(to, zone)} |`
  })
  return `\n## ${title}\n\n| Pattern | Fires at | Period |\n|---|---|---|\n${rows.join('\n')}\n`
}

function localText(at: string, zone: string): string {
  const parts = new Intl.DateTimeFormat('sv-SE', {
    timeZone: zone,
    dateStyle: 'short',
    timeStyle: 'short',
  })
  const offset = new Intl.DateTimeFormat('en-US', { timeZone: zone, timeZoneName: 'longOffset' })
  const [, ahead = ''] = /GMT(.*)$/.exec(offset.format(new Date(at))) ?? []
  return `${parts.format(new Date(at))} ${ahead}`
}

import type { ImportReport, JobsReport, ScheduleReport } from '../../importer/report.ts'
import { printable } from '../output/output.ts'

export function reportText(report: ImportReport): string {
  const { source, fromSchema, redis, dryRun, moved, left, jobs, schedules, warnings } = report
  const verb = dryRun ? 'would move' : 'moved'
  const staying = schedules.filter(({ outcome }) => outcome === 'stays').length
  const origin = redis === undefined ? `schema ${fromSchema}` : `${redis}, prefix ${fromSchema}`
  const paragraphs = [
    [`${source}, ${origin}${dryRun ? '. Dry run: nothing was changed.' : ''}`],
    jobs.flatMap((group) => jobLines(group, verb)),
    schedules.flatMap((schedule) => scheduleLines(schedule, verb)),
    [
      `Jobs: ${moved} ${verb}, ${left} left. Schedules: ${schedules.length - staying} ${verb}, ${staying} left.`,
      ...warnings,
    ],
  ]
  return paragraphs
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.map((line) => printable(line).replaceAll('\n', ' ')).join('\n'))
    .join('\n\n')
}

function jobLines(group: JobsReport, verb: string): readonly string[] {
  const notes = group.notes.map(({ text, count, ids }) => {
    const example = group.outcome === 'stays' ? ` (id ${ids[0]}${count > 1 ? ', …' : ''})` : ''
    return `${String(count).padStart(7)}  ${text}${example}`
  })
  return [`${group.from}: ${group.count} ${outcomeText(group, verb)}`, ...notes]
}

function scheduleLines(schedule: ScheduleReport, verb: string): readonly string[] {
  const { name, nextFireAt, notes } = schedule
  const next = nextFireAt === undefined ? '' : `; next at ${nextFireAt.toISOString()}`
  return [
    `schedule ${name}: ${outcomeText(schedule, verb)}${next}`,
    ...notes.map((note) => `         ${note}`),
  ]
}

function outcomeText(each: JobsReport | ScheduleReport, verb: string): string {
  return each.outcome === 'stays' ? 'left' : `${verb} to kind ${each.kind}, queue ${each.queue}`
}

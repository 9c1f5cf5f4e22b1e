import type { Origin } from '../../core/contracts/telemetry.ts'
import { shellQuote } from '../../core/text.ts'
import { millraceCommand } from '../../database/migrate/migration-command.ts'
import { chosenSettings } from '../../jobs/define/chosen-options.ts'
import type { Definition } from '../../jobs/define/definition.ts'
import { DEFAULT_QUEUE } from '../../jobs/define/options.ts'

/** The end of a message: how to give the waiting jobs and the schedules of a kind its current options. */
export function applyOptionsCure(origin: Origin, { name, derived }: Definition): string {
  const flags = `${derived.length === 0 ? '' : ' --module <module>'} --schedules`
  const command = name.startsWith('-')
    ? `${millraceCommand(origin, `jobs apply-options${flags}`)} -- ${shellQuote(name)}`
    : millraceCommand(origin, `jobs apply-options ${shellQuote(name)}${flags}`)
  return `call mill.jobs.applyOptions(kind, {}, { schedules: true }), which also updates the kind's schedules, or run: ${command}`
}

/** Whether a job is in a queue that neither its kind nor its call names. False if the kind computes its queue. */
export function isInFormerQueue(
  { settings, derived }: Definition,
  job: { readonly queue: string; readonly options: string | null },
): boolean {
  return (
    job.queue !== (settings.queue ?? DEFAULT_QUEUE) &&
    derived.every(({ option }) => option !== 'queue') &&
    !chosenSettings(job.options).includes('queue')
  )
}

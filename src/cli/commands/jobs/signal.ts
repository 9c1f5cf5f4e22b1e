import type { Command } from 'commander'
import { defineJob, typed } from '../../../index.ts'
import type { JobRecord, Mill } from '../../../index.ts'
import { EXIT_OK, EXIT_NEGATIVE } from '../../exit-code.ts'
import { addDecisionOptions, decisionFromFlags } from '../../input/decision-options.ts'
import type { DecisionFlags } from '../../input/decision-options.ts'
import { printJobNotFound } from '../../output/job-not-found.ts'
import { runWithJson } from '../../run-command.ts'

export function addSignalCommand(group: Command): void {
  addDecisionOptions(group.command('signal'))
    .description('send a signal to a workflow; exits with 1 if the job has ended or does not exist')
    .argument('<id>')
    .argument('<name>', 'the name in run.waitFor() or run.receive()')
    .argument('[json]', 'its data; - reads it from standard input')
    .option('--signal-id <text>', 'an idempotency key: the job stores only one signal with this id')
    .action(async (...[id, name, json, flags, command]: Arguments) => {
      await runWithJson(command, json, async (mill, data, { output }) => {
        const job = await mill.jobs.get(id)
        if (job === null) return printJobNotFound(output, id)
        const [declared = ''] = name.split(':')
        const kind = defineJob(job.kind, { signals: { [declared]: typed<unknown>() } })
        const warning = output.isJson ? null : await warningOf(mill, job, name)
        const sent = await mill.decisions.record(
          { what: 'signal-jobs', kind: job.kind, jobId: job.id, ...decisionFromFlags(flags) },
          () => mill.jobs.signal(kind, id, name, data ?? undefined, { id: flags.signalId }),
        )
        const notSent =
          sent.stored === undefined
            ? `not sent: job ${id} has ended`
            : `stored: job ${id} has ended, and gets the signal if it is retried`
        output.line(sent, () => (sent.applied === 0 ? notSent : 'sent'))
        if (warning !== null && (sent.applied > 0 || sent.stored !== undefined))
          output.info(warning)
        return sent.applied === 0 ? EXIT_NEGATIVE : EXIT_OK
      })
    })
}

type Arguments = readonly [
  id: string,
  name: string,
  json: string | undefined,
  flags: DecisionFlags & { readonly signalId?: string },
  command: Command,
]

const MAX_LISTED_SIGNALS = 5

/** The command does not know the signals of the kind, so only the log can show a misspelled name. */
async function warningOf(
  mill: Mill,
  { id, state }: JobRecord,
  name: string,
): Promise<string | null> {
  const open: string[] = []
  let hasEnded = false
  for await (const step of mill.jobs.steps(id, { order: 'newest', text: true })) {
    if (step.type !== 'signal') continue
    // A retry may repeat a wait that has timed out, and a `receive` is usually followed by another.
    const mayRepeat = step.outcome !== 'completed' || step.signals !== undefined
    const isOpen = step.outcome === 'waiting' || (state === 'dead' && mayRepeat)
    const names = step.signals ?? [step.name]
    if (isOpen && names.includes(name)) return null
    hasEnded ||= step.signals === undefined && step.name === name
    if (isOpen) open.push(...names.map((each) => `"${each}"`))
  }
  if (hasEnded)
    return `The wait for "${name}" has ended, so the job ignores this signal until it restarts.`
  const others =
    open.length === 0 ? '' : ` It waits for ${open.slice(0, MAX_LISTED_SIGNALS).join(', ')}.`
  return `The job is not waiting for "${name}"; the signal is kept until it does.${others}`
}

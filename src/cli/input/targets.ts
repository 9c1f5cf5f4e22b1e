import { Option } from 'commander'
import { InvalidOptionError } from '../../errors.ts'
import { parseDuration, queueArgument } from './values.ts'

/** Milliseconds by queue name or pattern. */
export type Targets = Readonly<Record<string, number>>

export interface TargetFlags {
  readonly target?: Targets
}

export function createTargetOption(): Option {
  return new Option(
    '--target <queue=duration>',
    "how long a queue's jobs may wait, such as mail=1m; repeatable",
  ).argParser(collectTargets)
}

function collectTargets(text: string, previous: Targets | undefined): Targets {
  // A queue's name may contain the separator, but a duration cannot.
  const separator = text.lastIndexOf('=')
  const ms = parseDuration(text.slice(separator + 1))
  if (separator < 1 || ms === undefined || ms === 0) {
    const rule = 'expected a queue and a positive duration with a unit, like mail=1m.'
    throw new InvalidOptionError('--target', text, rule)
  }
  return { ...previous, [queueArgument(text.slice(0, separator))]: ms }
}

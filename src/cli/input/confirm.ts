import { createInterface } from 'node:readline/promises'
import { InvalidOptionError } from '../../errors.ts'
import type { Output } from '../output/output.ts'

interface Confirmation {
  readonly question: string
  /** What needs the confirmation. */
  readonly flag: string
  readonly value: unknown
  /** Completes "nothing was". */
  readonly done: string
}

/** Asks the user. Without a terminal it throws `InvalidOptionError`. */
export async function confirm(
  { isJson }: Output,
  { question, flag, value, done }: Confirmation,
): Promise<boolean> {
  if (isJson || !process.stdin.isTTY) {
    const rule = `confirmation is required, so nothing was ${done}. Preview the change with --dry-run, then add --yes.`
    // The usual message starts with the value of the option, which is not wrong here.
    throw Object.assign(new InvalidOptionError(flag, value, rule), { message: rule })
  }
  const terminal = createInterface({ input: process.stdin, output: process.stderr })
  // Ctrl+C and Ctrl+D mean no.
  const closed = new Promise<string>((resolve) => void terminal.once('close', () => resolve('')))
  const reply = await Promise.race([
    terminal.question(`${question} [y/N] `).catch(() => ''),
    closed,
  ])
  terminal.close()
  return /^y(?:es)?$/i.test(reply.trim())
}

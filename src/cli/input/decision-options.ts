import { userInfo } from 'node:os'
import type { Command } from 'commander'
import type { DecisionOptions } from '../../index.ts'

/** The options of commands that record who made a change, and why: see `millrace decisions`. */
export interface DecisionFlags {
  readonly by?: string | undefined
  readonly why?: string | undefined
}

export function addDecisionOptions(command: Command): Command {
  return command
    .option('--by <name>', 'who makes the change; it is recorded (default: the system user)')
    .option('--why <text>', 'the reason; it is recorded')
}

export function decisionFromFlags({ by, why }: DecisionFlags): DecisionOptions {
  return { by: by ?? systemUser(), why }
}

/** Undefined if the system has no name for the user, as in some containers. */
export function systemUser(): string | undefined {
  try {
    return userInfo().username
  } catch {
    return undefined
  }
}

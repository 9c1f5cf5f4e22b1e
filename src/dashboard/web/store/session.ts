import type { SessionAnswer } from '../../api-types/overview.ts'
import { clock } from '../clock.ts'
import { ask } from './ask.ts'
import { Fault } from './fault.ts'
import { createValue, useValue } from './value.ts'
import type { Value } from './value.ts'

/** The current viewer and their permissions. The page shows no actions until it has loaded. */
export const session: Value<SessionAnswer | null> = createValue<SessionAnswer | null>(null)
export const sessionFault: Value<Fault | null> = createValue<Fault | null>(null)

const RETRY = 5_000

export async function loadSession(): Promise<void> {
  try {
    const { data } = await ask<SessionAnswer>('session')
    session.set(data)
    sessionFault.set(null)
  } catch (error) {
    if (!(error instanceof Fault)) throw error
    sessionFault.set(error)
    if (error.kind === 'failed') clock.after(RETRY, () => void loadSession())
  }
}

export function useMayOperate(): boolean {
  return useValue(session)?.level === 'operate'
}

import type { SessionResponse } from '../../api-types/overview.ts'
import { clock } from '../clock.ts'
import { fetchApi } from './fetch-api.ts'
import { ApiError } from './api-error.ts'
import { createValue, useValue } from './value.ts'
import type { Value } from './value.ts'

/** The current viewer and their permissions. The page shows no actions until it has loaded. */
export const session: Value<SessionResponse | null> = createValue<SessionResponse | null>(null)
export const sessionError: Value<ApiError | null> = createValue<ApiError | null>(null)

const RETRY_DELAY_MS = 5_000

export async function loadSession(): Promise<void> {
  try {
    const { data } = await fetchApi<SessionResponse>('session')
    session.set(data)
    sessionError.set(null)
  } catch (error) {
    if (!(error instanceof ApiError)) throw error
    sessionError.set(error)
    if (error.kind === 'failed') clock.after(RETRY_DELAY_MS, () => void loadSession())
  }
}

export function useMayOperate(): boolean {
  return useValue(session)?.level === 'operate'
}

export function useMayDelete(): boolean {
  return useValue(session)?.mayDelete === true
}

/** A command for this installation. Null until that is known: without its flags it would reach another one. */
export function useCommand(args: string): string | null {
  const flags = useValue(session)?.commandFlags
  return flags === undefined ? null : `npx --no-install millrace ${args}${flags}`
}

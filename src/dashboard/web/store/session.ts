import type { SessionResponse } from '../../api-types/overview.ts'
import { fetchApi } from './fetch-api.ts'
import type { ApiError } from './api-error.ts'
import { usePolling } from './use-query.ts'
import { createValue, useValue } from './value.ts'
import type { Value } from './value.ts'

/** The current viewer and their permissions. The page shows no actions until it has loaded. */
export const session: Value<SessionResponse | null> = createValue<SessionResponse | null>(null)

const REFRESH_MS = 60_000

/** Keeps `session` current, because a viewer's level can change. Returns the error while there is no session. */
export function useSessionPolling(): ApiError | null {
  const { data, error } = usePolling<SessionResponse | null>({
    key: 'session',
    async load(_previous, signal) {
      const result = await fetchApi<SessionResponse>('session', { signal })
      session.set(result.data)
      return { ...result, refreshMs: REFRESH_MS }
    },
  })
  return data === null ? error : null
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

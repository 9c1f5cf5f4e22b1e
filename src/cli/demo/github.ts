import { setTimeout as sleep } from 'node:timers/promises'

/**
 * Requests that the application sends to GitHub. The demo needs no network: this simulation responds
 * from memory, and fails at first in the ways that GitHub does.
 */
export interface GitHub {
  /**
   * Whether an account still exists. The first request for an account fails with 503, as if GitHub
   * had to load it.
   */
  hasAccount(login: string, signal: AbortSignal): Promise<boolean>
  /**
   * Whether a pull request can be merged. GitHub computes this in the background, starting with the
   * first request, and returns null until it is done.
   */
  isMergeable(pull: string, asOf: string, signal: AbortSignal): Promise<boolean | null>
}

export function createSimulatedGitHub(): GitHub {
  const cached = new Set<string>()
  const computed = new Set<string>()
  return {
    async hasAccount(login, signal) {
      const isFirst = !cached.has(login)
      cached.add(login)
      await latency(login, signal)
      if (isFirst) throw new Error(`GET /users/${login} returned 503`)
      return true
    },
    async isMergeable(pull, asOf, signal) {
      const isFirst = !computed.has(`${pull} ${asOf}`)
      computed.add(`${pull} ${asOf}`)
      await latency(pull, signal)
      return isFirst ? null : true
    },
  }
}

// Some requests take longer than others, and the same ones in every demo.
function latency(path: string, signal: AbortSignal): Promise<void> {
  const milliseconds = 3 + ((path.length * 7) % 20)
  return sleep(milliseconds, undefined, { signal })
}

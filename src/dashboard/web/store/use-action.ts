import { useRef, useState } from 'preact/hooks'
import { formatError } from './mutate.ts'

export interface Action {
  readonly isBusy: boolean
  /** Calls `send`, unless an earlier call is still running. */
  run(send: () => Promise<unknown>): Promise<void>
}

/** Runs one action of a button or a dialog at a time. */
export function useAction(onError: (message: string) => void): Action {
  const [isBusy, setBusy] = useState(false)
  // A double click is faster than the next render.
  const isRunning = useRef(false)
  return {
    isBusy,
    async run(send) {
      if (isRunning.current) return
      isRunning.current = true
      setBusy(true)
      try {
        await send()
      } catch (error) {
        onError(formatError(error))
      }
      isRunning.current = false
      setBusy(false)
    },
  }
}

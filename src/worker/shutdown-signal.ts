import { setImmediate, setTimeout } from 'node:timers'
import { setTimeout as pause } from 'node:timers/promises'
import { pendingShutdowns } from '../core/async/closing.ts'
import { outlivesTerminal } from './hangup.ts'

/**
 * A signal that aborts when the process is asked to end: by SIGTERM or SIGINT, by SIGHUP when its
 * terminal is closed (not under `nohup`), by SIGUSR2 when nodemon restarts it. Pass it to
 * `worker.run`, which then stops gracefully. A second signal after more than a second ends the
 * process at once. Within that second it counts as the same request: a terminal and npm both send
 * one.
 *
 * If the program itself listens for SIGHUP or SIGUSR2, these are left to it. After either of them the
 * process ends by that signal, as it would without Millrace.
 *
 * @example
 * await mill.worker().use(handlers).run({ signal: shutdownSignal() })
 */
export function shutdownSignal(): AbortSignal {
  const controller = new AbortController()
  const ignoresHangup = outlivesTerminal()

  function stop(signal: NodeJS.Signals): void {
    if (signal === 'SIGHUP' && ignoresHangup) return
    if (isAmbiguous(signal) && process.listeners(signal).some((each) => !(OURS in each))) {
      stepAside(signal)
      return
    }
    if (controller.signal.aborted) return
    controller.abort(signal)
    setTimeout(removeListeners, REPEAT_WINDOW_MS).unref()
    if (isAmbiguous(signal)) void exitWithSignal(signal, removeListeners)
  }

  /** Listens for one more turn of the event loop: some libraries end the process unless there is another listener. */
  function stepAside(signal: NodeJS.Signals): void {
    process.off(signal, listener)
    setImmediate(() => {
      if (!controller.signal.aborted) process.prependListener(signal, listener)
    })
  }

  function removeListeners(): void {
    for (const each of SIGNALS) if (each !== 'SIGHUP' || !ignoresHangup) process.off(each, listener)
  }

  const listener = Object.assign(stop, { [OURS]: true })
  for (const each of SIGNALS) process.prependListener(each, listener)
  return controller.signal
}

const SIGNALS: readonly NodeJS.Signals[] = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGUSR2']
const REPEAT_WINDOW_MS = 1_000
const LINGER_MS = 5_000
// Shared with other copies of this package.
const OURS = Symbol.for('millrace.shutdownSignal')

/** A program may use these for something else, such as reading its configuration again. */
function isAmbiguous(signal: NodeJS.Signals): boolean {
  return signal === 'SIGHUP' || signal === 'SIGUSR2'
}

/**
 * Ends the process by the signal when it has nothing left to do, or soon after the stop: a web server, say,
 * would keep it alive, although this signal ended it before Millrace listened.
 */
async function exitWithSignal(signal: NodeJS.Signals, removeListeners: () => void): Promise<void> {
  function end(): void {
    removeListeners()
    process.kill(process.pid, signal)
  }
  process.once('exit', (code) => {
    if (code === 0) end()
  })
  await pendingShutdowns.idle()
  await pause(LINGER_MS, undefined, { ref: false })
  await pendingShutdowns.idle()
  end()
}

import { setImmediate, setTimeout } from 'node:timers'
import { setTimeout as pause } from 'node:timers/promises'
import { pendingShutdowns } from '../core/async/closing.ts'
import { readFileSync } from 'node:fs'
import { basename } from 'node:path'

/**
 * Returns an `AbortSignal` that aborts when the process is told to exit. Pass it to `worker.run`
 * for a graceful shutdown. `mill.work` does that for you.
 *
 * It reacts to `SIGTERM` and `SIGINT`, to `SIGHUP` when the terminal is closed (except under
 * `nohup`), and to `SIGUSR2` when nodemon restarts the process. A second signal more than a second
 * later terminates the process immediately. Within that second it counts as the same request,
 * because a terminal and npm both send one.
 *
 * If your program has its own listener for `SIGHUP` or `SIGUSR2`, Millrace leaves that signal to
 * it. After a shutdown caused by either of them, the process terminates with that signal, as it
 * would without Millrace.
 *
 * @example
 * ```ts
 * import { shutdownSignal } from 'millrace'
 *
 * await mill.worker().use(handlers).run({ signal: shutdownSignal() })
 * await mill.close() // its connections would keep the process alive
 * ```
 */
export function shutdownSignal(): AbortSignal {
  return listenForShutdown().signal
}

/**
 * Disposing removes the listeners. After a signal they remain for the rest of its second, so that a
 * repetition does not end the process while the application closes its client.
 */
export function listenForShutdown(): Disposable & { readonly signal: AbortSignal } {
  const controller = new AbortController()
  let isDisposed = false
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
      if (!controller.signal.aborted && !isDisposed) process.prependListener(signal, listener)
    })
  }

  function removeListeners(): void {
    for (const each of SIGNALS) if (each !== 'SIGHUP' || !ignoresHangup) process.off(each, listener)
  }

  function dispose(): void {
    isDisposed = true
    if (!controller.signal.aborted) for (const each of SIGNALS) process.off(each, listener)
  }

  const listener = Object.assign(stop, { [OURS]: true })
  for (const each of SIGNALS) process.prependListener(each, listener)
  return { signal: controller.signal, [Symbol.dispose]: dispose }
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

/**
 * Whether this process was started to outlive its terminal, as `nohup` does by starting it with
 * SIGHUP ignored. Node restores the default of the signal before any code runs, so the signal
 * itself does not show it. These signs do: the name of the command that a shell leaves in `_`; on
 * Linux also a parent that ignores the signal, since children inherit that, and a write-only stdin,
 * which `nohup` puts in place of the terminal.
 */
function outlivesTerminal(): boolean {
  if (basename(process.env['_'] ?? '') === 'nohup') return true
  const ignored = [`/proc/self/status`, `/proc/${process.ppid}/status`].map(ignoredSignals)
  return ignored.some((signals) => (signals & SIGHUP) !== 0n) || isInputWriteOnly()
}

// The first bit is the first signal.
const SIGHUP = 1n

function ignoredSignals(path: string): bigint {
  const [, bits = '0'] = /^SigIgn:\s*([0-9a-f]+)$/m.exec(readText(path)) ?? []
  return BigInt(`0x${bits}`)
}

function isInputWriteOnly(): boolean {
  const [, flags = '0'] = /^flags:\s*([0-7]+)$/m.exec(readText('/proc/self/fdinfo/0')) ?? []
  return (Number.parseInt(flags, 8) & ACCESS) === WRITE_ONLY
}

const ACCESS = 3
const WRITE_ONLY = 1

/** Empty where the system has no such file. */
function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

import { readFileSync } from 'node:fs'
import { basename } from 'node:path'

/**
 * Whether this process was started to outlive its terminal, as `nohup` does by starting it with
 * SIGHUP ignored. Node restores the default of the signal before any code runs, so the signal
 * itself does not show it. These signs do: the name of the command that a shell leaves in `_`; on
 * Linux also a parent that ignores the signal, since children inherit that, and a write-only stdin,
 * which `nohup` puts in place of the terminal.
 */
export function outlivesTerminal(): boolean {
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

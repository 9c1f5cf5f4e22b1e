import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const program = fileURLToPath(new URL('shutdown-signal.mjs', import.meta.url))

interface Ended {
  readonly lines: readonly string[]
  /** The exit code, or the signal that ended it. */
  readonly by: number | string | null
}

/** Starts the program, and sends each signal once the line before it was printed. */
async function signalled(
  child: ChildProcess,
  signals: readonly (readonly [after: string, signal: NodeJS.Signals])[],
): Promise<Ended> {
  const ended = once(child, 'exit')
  const lines: string[] = []
  let next = 0
  if (child.stdout === null) throw new Error('its output goes elsewhere')
  for await (const line of createInterface(child.stdout)) {
    lines.push(line)
    for (; signals[next]?.[0] === line; next += 1) child.kill(signals[next]?.[1])
  }
  const [code, signal]: unknown[] = await ended
  return { lines: lines.slice(1), by: typeof signal === 'string' ? signal : Number(code) }
}

// These tests may run under `nohup` themselves, which this variable shows.
const start = (role = 'ends'): ChildProcess =>
  spawn(process.execPath, [program, role], {
    stdio: ['ignore', 'pipe', 'inherit'],
    env: { ...process.env, _: process.execPath },
  })

test('a stop that arrives as two signals counts once', async () => {
  const twice = await signalled(start(), [
    ['ready', 'SIGINT'],
    ['SIGINT', 'SIGTERM'],
    ['SIGINT', 'SIGINT'],
  ])
  expect(twice).toEqual({ lines: ['SIGINT', 'clean'], by: 0 })
})

test('a second signal that comes later ends the process at once', async () => {
  const ended = await signalled(start('insists'), [['ready', 'SIGTERM']])
  expect(ended).toEqual({ lines: ['SIGTERM'], by: 'SIGTERM' })
})

test.each(['SIGHUP', 'SIGUSR2'] as const)(
  '%s starts an orderly stop, and the process ends by it',
  async (signal) => {
    const ended = await signalled(start(), [['ready', signal]])
    expect(ended).toEqual({ lines: [signal, 'clean'], by: signal })
  },
)

test('after a restart by nodemon the process ends, whatever else keeps it alive', async () => {
  const ended = await signalled(start('lingers'), [['ready', 'SIGUSR2']])
  expect(ended).toEqual({ lines: ['SIGUSR2'], by: 'SIGUSR2' })
})

test('a program that listens for SIGHUP itself keeps it', async () => {
  const ended = await signalled(start('reloads'), [
    ['ready', 'SIGHUP'],
    ['reload', 'SIGTERM'],
  ])
  expect(ended).toEqual({ lines: ['reload', 'SIGTERM', 'clean'], by: 0 })
})

test('a process under nohup continues when its terminal is closed', async () => {
  // By a shell, which says what command it started, and becomes that command.
  const args = ['-c', 'nohup "$0" "$@"', process.execPath, program, 'ends']
  const child = spawn('bash', args, { stdio: ['ignore', 'pipe', 'inherit'] })
  const ended = await signalled(child, [
    ['ready', 'SIGHUP'],
    ['ready', 'SIGTERM'],
  ])
  expect(ended).toEqual({ lines: ['SIGTERM', 'clean'], by: 0 })
})

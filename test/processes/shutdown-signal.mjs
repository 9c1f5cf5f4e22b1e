import { setTimeout as pause } from 'node:timers/promises'
import { shutdownSignal } from 'millrace'

// Prints the signals it receives, and ends 1.5 seconds after the stop.
const [, , role] = process.argv
const print = (text) => process.stdout.write(`${text}\n`)
const signal = shutdownSignal()
const busy = setInterval(() => undefined, 1_000)
signal.addEventListener('abort', () => void stop())

async function stop() {
  print(signal.reason)
  if (role === 'lingers') return
  if (role === 'insists') {
    setInterval(() => process.kill(process.pid, 'SIGTERM'), 200)
    return
  }
  await pause(1_500)
  print('clean')
  clearInterval(busy)
}

if (role === 'reloads') process.on('SIGHUP', () => print('reload'))
print('ready')

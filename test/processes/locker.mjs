// A holder of a lock in a process of its own, over the built package. Each message of its parent is
// a command, and it replies with the result.
import { open } from 'millrace'

const { url, schema, name, ttl } = JSON.parse(process.argv[2])
const send = (what, facts = {}) => process.send?.({ what, ...facts })

process.on('disconnect', () => process.exit())
const mill = await open(url, { schema, logger: false })
let lock

process.on('message', (command) => void handleCommand(command))

async function handleCommand(command) {
  if (command === 'lock') {
    send('waiting')
    lock = await mill.lock(name, { ttl })
    const { token, signal } = lock
    signal.addEventListener('abort', () => send('lost', { code: signal.reason.code }))
    send('held', { token })
  }
  if (command === 'renew') send('renewed', { applied: await lock.renew() })
  if (command === 'release') send('released', { applied: await lock.release() })
}

send('ready')

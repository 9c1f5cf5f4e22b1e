import assert from 'node:assert/strict'
import type { Lock, Mill } from 'millrace'
import type { Environment } from '../environment.ts'

/** Locks: taken, refused, renewed, waited for, released. And a message on a channel. */
export async function checkLocks(mill: Mill, environment: Environment): Promise<void> {
  const lock = await holdPastTtl(mill, 3)
  const { name } = lock
  assert.equal(await mill.tryLock(name, { ttl: '5s' }), null)
  const waiting = mill.lock(name, { ttl: '5s', wait: '20s' })
  const held = (await mill.locks.list()).filter((each) => each.name === name)
  assert.deepEqual(
    held.map(({ token }) => token),
    [lock.token],
  )
  assert.ok(await lock.release())
  const next = await waiting
  assert.ok(next.token > lock.token)
  assert.equal(await lock.renew(), false)
  await next.release()
  assert.equal(await mill.withLock('two', { ttl: '5s' }, () => 'done'), 'done')
  if (environment.hasNotifications) await checkNotify(mill)
}

/** Holds a lock for longer than its ttl, so it must be renewed. If a stall loses the lock, it tries again. */
async function holdPastTtl(mill: Mill, tries: number): Promise<Lock> {
  const lock = await mill.tryLock(`one ${tries}`, { ttl: '3s' })
  assert.ok(lock !== null)
  await new Promise((resolve) => setTimeout(resolve, 3_300))
  if (await lock.renew('10s')) return lock
  assert.ok(tries > 1, 'a lock was lost each time')
  return holdPastTtl(mill, tries - 1)
}

async function checkNotify(mill: Mill): Promise<void> {
  await using listener = mill.listen('news')
  await listener.ready()
  await mill.notify('news', 'Grüße')
  for await (const message of listener) {
    if (message.type === 'resync') continue
    assert.equal(message.payload, 'Grüße')
    break
  }
}

import { expect, test } from 'vitest'
import { createId } from '../../src/core/id.ts'
import type { Lane } from '../../src/database/connections/executor.ts'
import { createLockRenewal } from '../../src/locks/lock-renewal.ts'
import type { RenewableLock } from '../../src/locks/lock-renewal.ts'
import { executorOn } from '../support/executor.ts'
import { beforeEach } from '../support/lane.ts'
import { manualSetup } from '../support/mill.ts'
import { until } from '../support/until.ts'

test('a lock whose response arrived after it expired is lost, and later locks are renewed as usual', async () => {
  await using t = await manualSetup()
  const { clock } = t
  await using executor = await executorOn(t, clock)
  const sent: string[] = []
  const lane = (): Lane =>
    beforeEach(executor.lane('renew'), async (statement) => {
      sent.push(statement)
    })
  const lost: string[] = []
  const renewal = createLockRenewal({
    clock,
    lane,
    errorMs: () => 0,
    clockJumps: () => 0,
    onRenewed: () => undefined,
    onFailure(error) {
      throw error
    },
  })
  const lock = (name: string, endsAt: number): RenewableLock => ({
    name,
    holder: createId(clock.now()),
    renews: true,
    ttlMs: 30_000,
    endsAt,
    renewAt: endsAt - 20_000,
    lose: () => lost.push(name),
  })
  renewal.add(lock('late', clock.now() - 1))
  expect(lost).toEqual(['late'])
  // One tick later everything that was started for the first lock is done.
  await new Promise((resolve) => setImmediate(resolve))

  const kept = lock('kept', clock.now() + 30_000)
  renewal.add(kept)
  await until(() => {
    if (clock.now() < kept.renewAt + 1_000) clock.advance(1_000)
    return sent.includes('renew_locks')
  })
  renewal.remove(kept)
  await renewal.idle()
})

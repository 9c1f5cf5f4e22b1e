import { testMill } from 'millrace/testing'
import { test } from 'vitest'
import { poolOfFile } from '../../support/file-database.ts'
import { NOON } from '../../support/mill.ts'
import { slowUnless } from '../../support/tags.ts'
import { checkAutoscaling } from './autoscaling.ts'
import { checkFailingBlocker, checkSleepingBlocker } from './stalls.ts'

const FIRST_SEED = readInteger('MILLRACE_MONITORING_SEED')
const DURATION_MS = readInteger('MILLRACE_MONITORING_SECONDS') * 1_000

const CHECKS = [
  {
    title: 'queues want slots while a worker would run a job, and none afterwards',
    check: checkAutoscaling,
    seeds: 7,
  },
  {
    title: 'work behind a job that keeps failing leads to a finding',
    check: checkFailingBlocker,
    seeds: 4,
  },
  { title: 'work behind a sleeping job has no finding', check: checkSleepingBlocker, seeds: 4 },
]

for (const { title, check, seeds } of DURATION_MS > 0 ? [] : CHECKS) {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + seeds; seed += 1)
    test(`${title} (seed ${seed})`, slowUnless(seed === FIRST_SEED), () => assertTrial(check, seed))
}

for (const durationMs of DURATION_MS > 0 ? [DURATION_MS] : []) {
  test(
    'the properties hold for one seed after another',
    { timeout: durationMs + 120_000 },
    async () => {
      const end = performance.now() + durationMs
      let seed = FIRST_SEED
      for (; performance.now() < end; seed += 1)
        for (const { check } of CHECKS) await assertTrial(check, seed)
      process.stdout.write(`Seeds ${FIRST_SEED} to ${seed - 1} passed.\n`)
    },
  )
}

async function assertTrial(check: typeof checkAutoscaling, seed: number): Promise<void> {
  await using mill = await testMill({
    database: await poolOfFile(),
    now: new Date(NOON),
    logger: false,
  })
  await check(mill, seed)
}

function readInteger(name: string): number {
  const text = process.env[name] ?? '0'
  if (!/^\d+$/.test(text))
    throw new RangeError(`${name} is "${text}": expected an integer of at least 0`)
  return Number(text)
}

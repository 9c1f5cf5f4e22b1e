import { expect, test } from 'vitest'
import { parseCombination } from './combinations.ts'
import { combined } from './combined.ts'

// These alternate between the server that crashes and the other one.
const TRIALS = [
  'event=hang,timeout=set,enqueue=transaction,beside=stream',
  'event=slow,transaction=worker,beside=stream',
  'event=hang,timeout=set,workflow=steps,transaction=worker,beside=schedule',
  'event=slow,workflow=child,output=set,lock=outer,origin=sql',
  'event=slow,workflow=steps,retry=one-failure',
]

test(
  'the guarantees hold in a fleet while one of its servers crashes',
  { timeout: 600_000 },
  async () => {
    const report = await combined({
      combinations: TRIALS.map(parseCombination),
      topology: 'fleet',
      outageMs: 6_000,
      faultDelayMs: 0,
      strength: 2,
      durationMs: Infinity,
      bails: true,
      maxShrinks: 0,
      print: (line) => void process.stdout.write(`${line}\n`),
    })
    expect(report).toMatchObject({ failures: [], missedFaults: 0, covered: report.planned })
  },
)

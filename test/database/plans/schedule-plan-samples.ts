import { beginFire, fireSchedules, markFires } from '../../../src/schedules/fire/fire-statements.ts'
import { soonestSchedules } from '../../../src/schedules/statements.ts'
import { SEEDED_AT, seededId } from '../../support/seed.ts'
import { rare } from './plan-sample.ts'
import type { PlanSample } from './plan-sample.ts'

const now = SEEDED_AT
const numbers = Array.from({ length: 100 }, (_, index) => index + 1)
const fires = JSON.stringify(
  numbers.map((each) => ({
    schedule: `schedule ${each}`,
    revision: 1,
    expected: now,
    next: now,
    is_manual: false,
    asks: [{ id: `02${String(each).padStart(24, '0')}`, boundary: now }],
  })),
)
const FIRE = ['schedules_pkey', 'ready_pkey', 'leases_pkey', 'jobs_fires', 'journal_fires']
const mark = {
  now,
  marks: JSON.stringify([
    { schedule: 'schedule 1', boundary: now, asked: seededId('R', 1), job_id: '' },
  ]),
  is_manual: false,
  by: null,
  why: null,
}

export const SCHEDULE_SAMPLES: readonly PlanSample[] = [
  rare(soonestSchedules, { kinds: '{greet}', most: 100, are_plain: false }, ['schedules_due']),
  rare(fireSchedules, { fires, hint_until: now, now }, FIRE),
  rare(beginFire, { fires }, FIRE),
  rare(markFires, mark, ['jobs_pkey', 'journal_asked', 'schedules_pkey']),
]

import { createLoads } from '../../src/worker/claim/capacity/loads.ts'
import { createSlots } from '../../src/worker/claim/capacity/slots.ts'
import type { SlotOptions, Slots } from '../../src/worker/claim/capacity/slots.ts'

/** The slots of a worker, without the worker. */
export function testSlots(options: Omit<SlotOptions, 'loads'>): Slots {
  return createSlots({ ...options, loads: createLoads({ now: () => 0 }) })
}

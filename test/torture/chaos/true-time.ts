/**
 * The machine's wall time in milliseconds, even if the clock of this process is shifted, so that
 * the facts of all processes are comparable.
 */
export function trueNow(): number {
  return OFFSET + performance.now()
}

// Not `performance.timeOrigin`, which is off if the process was descheduled between its two
// readings at startup. Of many pairs of readings, the fastest is the most accurate.
const OFFSET = offsetOf(50)

function offsetOf(tries: number): number {
  let best = { took: Number.POSITIVE_INFINITY, offset: 0 }
  for (let count = 0; count < tries; count += 1) {
    const before = performance.now()
    const wall = Date.now() - Number(process.env['SHIFT_MS'] ?? 0)
    const after = performance.now()
    const took = after - before
    if (took < best.took) best = { took, offset: wall - (before + after) / 2 }
  }
  return best.offset
}

import { expect, onTestFinished, test, vi } from 'vitest'
import { changesBetween, isZone, offsetAt } from '../../../src/schedules/time/zone.ts'

// `Intl` accepts these names and Temporal does not. Stored schedules may have any of them.
const ABBREVIATIONS =
  'ACT AET AGT ART AST BET BST CAT CNT CST CTT EAT ECT IET IST JST MIT NET NST PLT PNT PRT PST SST VST'
const SYSTEM_V =
  'AST4 AST4ADT CST6 CST6CDT EST5 EST5EDT HST10 MST7 MST7MDT PST8 PST8PDT YST9 YST9YDT'
const NAMES = [
  ...ABBREVIATIONS.split(' '),
  ...SYSTEM_V.split(' ').map((name) => `SystemV/${name}`),
  'systemv/est5edt',
  'US/Pacific-New',
  'Canada/East-Saskatchewan',
  '\u221205:00',
]
const [FROM, TO] = [Date.UTC(2024, 0), Date.UTC(2035, 0)]
const MONTH_MS = 30 * 86_400_000

test.each(NAMES)('%s has the offsets and the clock changes that Intl shows', (zone) => {
  const format = new Intl.DateTimeFormat('en-US', { timeZone: zone, timeZoneName: 'longOffset' })
  function shownOffset(at: number): number {
    const [, sign = '+', hours = 0, minutes = 0] = /GMT(.)(\d+):(\d+)/.exec(format.format(at)) ?? []
    return Number(`${sign}60000`) * (Number(hours) * 60 + Number(minutes))
  }
  const changes = changesBetween(zone, FROM, TO)

  for (const { at, before, after } of changes)
    expect([before, after]).toEqual([shownOffset(at - 1), shownOffset(at)])
  for (let at = FROM; at < TO; at += MONTH_MS) {
    const sinceChange = changes.findLast((change) => change.at <= at)?.after ?? shownOffset(FROM)
    expect([offsetAt(zone, at), sinceChange]).toEqual([shownOffset(at), shownOffset(at)])
  }
})

test.each(['2020-01-01T00:00Z', '2020-01-01T00:00[Europe/Paris]', 'SystemV/EST6'])(
  '%s is not a zone',
  (name) => {
    expect(isZone(name)).toBe(false)
  },
)

test('without Temporal, UTC works and another zone names the cure', () => {
  vi.stubGlobal('Temporal', undefined)
  onTestFinished(() => void vi.unstubAllGlobals())
  // No other test uses these spellings, so they are not cached.
  expect(offsetAt('uTc', FROM)).toBe(0)
  expect(() => isZone('europe/BERLIN')).toThrow('add the compatibility flag "temporal"')
})

import type { Zone } from '../format/moment.ts'
import { createValue } from './value.ts'
import type { Value } from './value.ts'

export type Theme = 'system' | 'light' | 'dark'

/** The viewer's settings for all pages, stored in this browser. */
export const zone: Value<Zone> = createSetting('time', ['utc', 'local'])
export const theme: Value<Theme> = createSetting('theme', ['system', 'light', 'dark'])
export const shortcutsEnabled: Value<'on' | 'off'> = createSetting('keys', ['on', 'off'])

/** The first choice is the default. Without storage the choice lasts as long as the page. */
function createSetting<T extends string>(name: string, choices: readonly [T, ...T[]]): Value<T> {
  const key = `millrace.${name}`
  const value = createValue<T>(choices.find((choice) => choice === stored(key)) ?? choices[0])
  value.listen(() => {
    try {
      localStorage.setItem(key, value.get())
    } catch {
      // Storage is unavailable.
    }
  })
  return value
}

function stored(key: string): string | null {
  try {
    return localStorage.getItem(key)
  } catch {
    return null
  }
}

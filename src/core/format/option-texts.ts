import { intervalText } from './interval-text.ts'

/** Options for people to read, by their path: `{ 'retry.failures': '1', timeout: '30s' }`. */
export type OptionTexts = Readonly<Record<string, string>>

const DURATION = /^(lease|timeout|expires|keep\..+|.+\.(base|cap|throttle|debounce|atMost))$/

/** Flattens options that are nested as in `defineJob`. Leaves out null and undefined. */
export function optionTexts(options: object, prefix = ''): OptionTexts {
  const texts: Record<string, string> = {}
  for (const [name, value] of Object.entries(options)) {
    const path = prefix + name
    if (value === undefined || value === null) continue
    if (value instanceof Date) texts[path] = value.toISOString()
    else if (typeof value === 'object') Object.assign(texts, optionTexts(value, `${path}.`))
    else if (typeof value === 'number' && DURATION.test(path)) texts[path] = intervalText(value)
    else texts[path] = String(value)
  }
  return texts
}

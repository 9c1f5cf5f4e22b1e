import { countText, formatCount as pluralize } from '../../../core/format/quantities.ts'

export { sumCounts } from '../../../core/counts.ts'
export { countText, pluralize }

/** Formats a ratio from 0 to 1. A nonzero ratio below 0.001 is `< 0.1 %`, never `0`. */
export function percentText(ratio: number): string {
  if (ratio === 0) return '0'
  if (ratio < 0.001) return '< 0.1 %'
  const percent = ratio * 100
  return `${percent < 9.95 ? percent.toFixed(1) : Math.round(percent)} %`
}

/** `1.2 kB` */
export function bytesText(bytes: number): string {
  if (bytes < 1_000) return pluralize(bytes, 'byte')
  const kilo = bytes / 1_000
  return kilo < 1_000 ? `${kilo.toFixed(kilo < 10 ? 1 : 0)} kB` : `${(kilo / 1_000).toFixed(1)} MB`
}

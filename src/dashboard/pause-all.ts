import { ALL_PAUSED } from '../core/contracts/stored-markers.ts'

export function reasonForAll(why: string | undefined): string {
  return why === undefined || why === '' ? ALL_PAUSED : `${ALL_PAUSED}: ${why}`
}

export function isPausedWithAll({ pausedWhy }: { readonly pausedWhy: string | null }): boolean {
  return pausedWhy === ALL_PAUSED || pausedWhy?.startsWith(`${ALL_PAUSED}: `) === true
}

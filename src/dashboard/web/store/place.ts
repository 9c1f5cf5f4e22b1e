import { useLayoutEffect, useState } from 'preact/hooks'
import { isLoading } from './use-query.ts'

/** Where the viewer was in a history entry when they left it. */
interface Place {
  readonly top?: number
  readonly openedRow?: string | null
}

const STORAGE_KEY = 'millrace.places'
/** Browsers keep at most this many history entries. */
const MAX_PLACES = 100
const INPUT_EVENTS = ['keydown', 'pointerdown', 'wheel']

const places = new Map<string, Place>(storedPlaces())
/** The entry whose page may still be too short for its position. */
let restoring: string | null = null

function storedPlaces(): readonly (readonly [string, Place])[] {
  try {
    return JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? '[]')
  } catch {
    return []
  }
}

/** Keeps the positions for the next load of the page. The name of a row may contain personal data, so it is left out. */
export function storePlaces(): void {
  const positions = [...places].slice(-MAX_PLACES).map(([entry, { top }]) => [entry, { top }])
  try {
    sessionStorage.setItem(STORAGE_KEY, JSON.stringify(positions))
  } catch {
    // Storage is unavailable.
  }
}

export function rememberScroll(entry: string): void {
  if (entry !== restoring) places.set(entry, { ...places.get(entry), top: scrollY })
}

/**
 * Scrolls to where the viewer left this entry. An action discards cached data, so the page may have to load first: the
 * position is set again whenever its height changes, until it has loaded or the viewer takes over. Returns a function that stops this.
 */
export function restoreScroll(entry: string): (() => void) | undefined {
  const top = places.get(entry)?.top
  if (top === undefined) return undefined
  const observer = new ResizeObserver(() => {
    scrollTo(0, top)
    if (Math.abs(scrollY - top) < 1 && !isLoading()) stop()
  })
  function stop(): void {
    restoring = null
    observer.disconnect()
    for (const type of INPUT_EVENTS) removeEventListener(type, stop)
  }
  restoring = entry
  observer.observe(document.body)
  for (const type of INPUT_EVENTS) addEventListener(type, stop, { passive: true })
  return stop
}

/** The expanded row of a list. It is open again when the viewer comes back to this history entry. */
export function useOpenedRow(
  entry: string,
  initial: string | null,
): readonly [opened: string | null, open: (row: string | null) => void] {
  const { openedRow = initial } = places.get(entry) ?? {}
  const [opened, open] = useState(openedRow)
  useLayoutEffect(() => {
    places.set(entry, { ...places.get(entry), openedRow: opened })
  }, [entry, opened])
  return [opened, open]
}

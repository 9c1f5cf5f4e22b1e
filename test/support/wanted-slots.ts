import type { Mill } from 'millrace'
import { metrics } from 'millrace/metrics'

/** `millrace_wanted_slots` by queue, without the queues that want none. */
export async function wantedSlots(mill: Mill): Promise<Record<string, number>> {
  return parseWantedSlots(await metrics(mill).text())
}

/** The same from a scrape. */
export function parseWantedSlots(text: string): Record<string, number> {
  const samples = [...text.matchAll(/^millrace_wanted_slots\{queue="(.*)"\} (?!0$)(.*)$/gm)]
  return Object.fromEntries(samples.map(([, queue = '', value]) => [queue, Number(value)]))
}

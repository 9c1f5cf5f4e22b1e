import type { Fleet } from '../index.ts'
import { metricsOf } from './families.ts'
import { createMemberReader } from './member-reader.ts'
import { readSnapshot } from './snapshot.ts'
import type { MetricsOptions } from './snapshot.ts'
import { formatHeader, formatMetrics, formatSamples } from './text-format.ts'

/** Returns the metrics of these members in the text format. The parameters are those of a `MemberReader`. */
export type FleetScrape = (names: readonly string[], maxWaitMs?: number) => Promise<string>

/** Half of the default `scrape_timeout` of Prometheus. */
export const MAX_SCRAPE_WAIT_MS = 5_000

export function createFleetScrape(fleet: Fleet, options: MetricsOptions = {}): FleetScrape {
  // Formatted once per read, so that a scrape of hundreds of members only joins strings.
  const readMembers = createMemberReader(fleet, async (mill, member) =>
    metricsOf(await readSnapshot(mill, options)).map((metric) => ({
      header: formatHeader(metric),
      samples: formatSamples(metric, { member }),
    })),
  )
  return async (names, maxWaitMs) => {
    const results = await readMembers(names, maxWaitMs)
    // The format requires all samples of a metric to follow its header.
    const families = new Map<string, string>()
    for (const result of results.values()) {
      for (const { header, samples } of result.status === 'read' ? result.value : [])
        families.set(header, (families.get(header) ?? header) + samples)
    }
    const up = formatMetrics([
      {
        name: 'millrace_member_up',
        type: 'gauge',
        help: '1 if the member could be read. While it is 0, the member has no other metrics.',
        samples: [...results].map(([member, { status }]) => ({
          labels: { member },
          value: Number(status === 'read'),
        })),
      },
    ])
    return up + [...families.values()].join('')
  }
}

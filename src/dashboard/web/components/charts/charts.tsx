import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { TIME_RANGES } from '../../../../core/time/time-ranges.ts'
import type { TimeRange } from '../../../../core/time/time-ranges.ts'
import type { ChartKindsResponse, ChartsResponse } from '../../../api-types/charts.ts'
import { routeUrl } from '../../format/route-url.ts'
import { navigate, route } from '../../store/route.ts'
import { useQuery } from '../../store/use-query.ts'
import { useValue } from '../../store/value.ts'
import { Select } from '../select.tsx'
import { ChartCard } from './chart-card.tsx'
import { CHARTS } from './chart-models.ts'

const RANGE_TEXTS: Readonly<Record<TimeRange, string>> = {
  '1h': 'hour',
  '6h': '6 hours',
  '24h': '24 hours',
  '7d': '7 days',
  '30d': '30 days',
  '90d': '90 days',
}

/** The queues and kinds that have or had jobs. Null until they are read. */
export function useChartKinds(): ChartKindsResponse['kinds'] | null {
  return useQuery<ChartKindsResponse>('charts/kinds').data?.kinds ?? null
}

/**
 * Throughput, failures, wait time, run time and backlog. The viewer chooses a range, a kind and, unless the page has one, a queue.
 * The choice is in the URL, so that it can be linked to.
 */
export function Charts(props: { queue?: string }): VNode {
  const { page, of, query, hidden } = useValue(route)
  const [isTable, setTable] = useState(false)
  const last = TIME_RANGES.find((range) => range === query.get('last')) ?? '1h'
  const queue = props.queue ?? query.get('queue') ?? ''
  const kind = query.get('kind') ?? ''
  const chosen = Object.entries({ last, queue, kind }).filter(([, value]) => value !== '')
  const { data, error } = useQuery<ChartsResponse>(
    `charts?${new URLSearchParams(chosen).toString()}`,
  )
  const known = useChartKinds() ?? []
  const kindsOf = (name: string): readonly string[] =>
    known.filter((each) => name === '' || each.queue === name).map((each) => each.kind)

  function choose(changes: Readonly<Record<string, string>>): void {
    navigate(routeUrl(page, of, { ...Object.fromEntries(query), ...changes }), hidden, true)
  }

  return (
    <div class="charts" aria-busy={data === null && error === null}>
      <div class="choices">
        <h2>Charts</h2>
        {props.queue === undefined ? (
          <Select
            label="Queue"
            value={queue}
            of={optionsOf(
              'All queues',
              queue,
              known.map((each) => each.queue),
            )}
            set={(name) => choose({ queue: name, kind: kindsOf(name).includes(kind) ? kind : '' })}
          />
        ) : null}
        <Select
          label="Kind"
          value={kind}
          of={optionsOf('All kinds', kind, kindsOf(queue))}
          set={(name) => choose({ kind: name })}
        />
        <div class="ranges" role="group" aria-label="Range">
          {TIME_RANGES.map((range) => (
            <button
              key={range}
              type="button"
              title={`Last ${RANGE_TEXTS[range]}`}
              aria-pressed={range === last}
              onClick={() => choose({ last: range })}
            >
              {range}
            </button>
          ))}
        </div>
        <button type="button" class="quiet" onClick={() => setTable(!isTable)}>
          {isTable ? 'Show as charts' : 'Show as tables'}
        </button>
      </div>
      {error?.kind !== 'failed' ? null : (
        <p class="dead">
          The charts could not be {data === null ? 'loaded' : 'updated'}: {error.message}
        </p>
      )}
      <div class="chart-grid">
        {CHARTS.filter(({ range = last }) => range === last).map((model) => (
          <ChartCard
            key={model.title}
            {...{ model, data, isTable }}
            rangeText={RANGE_TEXTS[last]}
          />
        ))}
      </div>
    </div>
  )
}

/** A link may name one that has no jobs. */
function optionsOf(
  all: string,
  chosen: string,
  names: readonly string[],
): readonly (readonly [string, string])[] {
  return [...new Set(['', chosen, ...names])].toSorted().map((name) => [name, name || all])
}

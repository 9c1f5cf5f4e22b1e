import type { VNode } from 'preact'
import type { WorkerResponse } from '../../../api-types/queues.ts'
import { WORKER_STATUSES } from '../../../worker-filter.ts'
import { TextField } from '../../components/fields.tsx'
import { Select } from '../../components/select.tsx'
import { routeUrl } from '../../format/route-url.ts'
import { capitalized } from '../../../../core/format/sentence.ts'
import { navigate } from '../../store/route.ts'
import type { FullRoute } from '../../store/route.ts'

type Filter = Readonly<Record<'text' | 'queue' | 'kind' | 'status', string>>

export function filterOf({ query, hidden }: FullRoute): Filter {
  const get = (name: string): string => query.get(name) ?? ''
  return { text: hidden.name ?? '', queue: get('queue'), kind: get('kind'), status: get('status') }
}

export function WorkerFilters({
  route,
  workers,
}: {
  route: FullRoute
  workers: readonly WorkerResponse[]
}): VNode {
  const filter = filterOf(route)
  const field = (name: keyof Filter): { value: string; set: (value: string) => void } => ({
    value: filter[name],
    set(value) {
      const { text, ...query } = { ...filter, [name]: value }
      navigate(routeUrl('workers', route.of, query), { name: text }, true)
    },
  })
  const names = (of: 'queues' | 'kinds'): readonly string[] =>
    [...new Set(workers.flatMap((worker) => worker[of].map(({ name }) => name)))].toSorted()
  const statuses = WORKER_STATUSES.map((status) => [status, capitalized(status)] as const)
  return (
    <form
      class="filters open"
      aria-label="Filter workers"
      onSubmit={(event) => event.preventDefault()}
    >
      <div class="fields">
        <TextField label="Name contains" placeholder="Any" {...field('text')} />
        <TextField
          label="Queue"
          placeholder="Any"
          suggestions={names('queues')}
          {...field('queue')}
        />
        <TextField label="Kind" placeholder="Any" suggestions={names('kinds')} {...field('kind')} />
        <Select label="Status" of={[['', 'Any'], ...statuses]} {...field('status')} />
        {Object.values(filter).join('') === '' ? null : (
          <button
            type="button"
            class="quiet"
            onClick={() => navigate(routeUrl('workers', route.of), {}, true)}
          >
            Clear all
          </button>
        )}
      </div>
    </form>
  )
}

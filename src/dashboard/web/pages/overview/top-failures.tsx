import type { VNode } from 'preact'
import type { FailureResponse } from '../../../api-types/overview.ts'
import { Empty } from '../../components/table.tsx'
import { Link } from '../../components/link.tsx'
import { pluralize } from '../../format/numbers.ts'
import { errorLine } from '../../format/errors.ts'

/** The most frequent errors. Null while loading. */
export function TopFailures({ of }: { of: readonly FailureResponse[] | null }): VNode {
  return (
    <section aria-labelledby="causes">
      <div class="h">
        <h2 id="causes">Failures in the last hour</h2>
      </div>
      {of?.length === 0 ? (
        <Empty>No run failed in the last hour.</Empty>
      ) : (
        <ul class="causes">
          {(of ?? []).map(({ kind, error, runs }) => {
            const text = errorLine(error)
            return (
              <li key={`${kind} ${text}`}>
                <Link page="failures" query={{ kind }}>
                  <bdi>{kind}</bdi>
                </Link>
                <span class="dim" title={text}>
                  {text}
                </span>
                <span class="n">{pluralize(runs, 'run')}</span>
              </li>
            )
          })}
        </ul>
      )}
    </section>
  )
}

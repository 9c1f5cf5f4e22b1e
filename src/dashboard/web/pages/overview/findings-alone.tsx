import type { VNode } from 'preact'
import type { AttentionResponse, FindingResponse } from '../../../api-types/overview.ts'
import { Findings } from '../../components/findings.tsx'
import { Moment, Now } from '../../components/time.tsx'
import { useQuery } from '../../store/use-query.ts'

/** The findings while the overview cannot be read. `last` are those of the last overview. */
export function FindingsAlone({ last }: { readonly last: readonly FindingResponse[] }): VNode {
  const { data, error, at } = useQuery<AttentionResponse>('attention')
  const findings = data?.findings ?? last
  return (
    <Now.Provider value={data === null ? null : at}>
      <p class="lead">
        {data === null ? (
          error && 'The findings could not be read either.'
        ) : data.isStale || error !== null ? (
          <>
            The findings could not be read either. They were last read at <Moment at={at} />
            {findings.length === 0 ? ', and there were none.' : '.'}
          </>
        ) : (
          `The job counts, queues or failures could not be read. ${findings.length === 0 ? 'There are no findings.' : 'These findings are up to date.'}`
        )}
      </p>
      {findings.length === 0 ? null : <Findings of={findings} here="overview" />}
    </Now.Provider>
  )
}

import type { VNode } from 'preact'
import type { AuditResponse } from '../../api-types/actions.ts'
import { DECISION_TYPES, DecisionText, DecisionValues } from '../components/decision-text.tsx'
import { Link } from '../components/link.tsx'
import { Select } from '../components/select.tsx'
import { EmptyPage, Table } from '../components/table.tsx'
import { Moment } from '../components/time.tsx'
import { queryText, routeUrl } from '../format/route-url.ts'
import type { Query } from '../format/route-url.ts'
import { capitalized } from '../../../core/format/sentence.ts'
import { Page } from '../layout/page.tsx'
import type { PageProps } from '../layout/page.tsx'
import { navigate } from '../store/route.ts'
import { useQuery } from '../store/use-query.ts'

const TYPES = [...DECISION_TYPES].map(
  ([what, [verb, noun]]) => [what, capitalized(`${verb} ${noun}`)] as const,
)

/** Who changed what, newest first. */
export function AuditPage({ route }: PageProps): VNode {
  const [what, name, cursor] = ['what', 'name', 'cursor'].map((key) => route.query.get(key) ?? '')
  const path = `decisions${queryText({ what, name, cursor })}`
  const query = useQuery<AuditResponse>(path)
  const { data } = query
  return (
    <Page title="Audit log" query={query}>
      <div class="filters open">
        <div class="fields">
          <Select
            label="Change"
            value={what ?? ''}
            of={[['', 'Any'], ...TYPES]}
            set={(what) => show({ what, name })}
          />
          {name === '' ? null : (
            <button type="button" title="Remove this filter" onClick={() => show({ what })}>
              <bdi class="name">{name}</bdi> ×
            </button>
          )}
        </div>
      </div>
      {data?.decisions.length === 0 ? (
        <EmptyPage title="No changes">
          {what === '' && name === '' ? 'Nothing was changed' : 'No such change was made'} in the
          last 90 days.
        </EmptyPage>
      ) : (
        <Table
          label="Audit log"
          class="audit"
          isLoading={data === null}
          columns={[{ label: 'When' }, { label: 'Who' }, { label: 'What' }, { label: 'Why' }]}
        >
          {data?.decisions.map((decision, index) => (
            <tr key={index}>
              <td>
                <Moment at={decision.at} />
              </td>
              <td>
                {decision.by === null ? (
                  <span class="faint">Someone</span>
                ) : (
                  <bdi>{decision.by}</bdi>
                )}
              </td>
              <td>
                <DecisionText {...decision} />
                <DecisionValues {...decision} />
              </td>
              <td class="dim">{decision.why === null ? null : <bdi>{decision.why}</bdi>}</td>
            </tr>
          ))}
        </Table>
      )}
      <div class="actions">
        {cursor === '' ? null : (
          <Link page="audit" query={{ what, name }}>
            Newest
          </Link>
        )}
        {data?.next ? (
          <Link page="audit" query={{ what, name, cursor: data.next }}>
            Older
          </Link>
        ) : null}
      </div>
    </Page>
  )
}

function show(fields: Query): void {
  navigate(routeUrl('audit', null, fields))
}

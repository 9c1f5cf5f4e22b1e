import { Fragment } from 'preact'
import type { VNode } from 'preact'
import type {
  DeclarationResponse,
  PublishedKindResponse,
  PublishedKindsResponse,
} from '../../api-types/actions.ts'
import { EnqueueButton } from '../components/enqueue-dialog.tsx'
import { CountCell } from '../components/labels.tsx'
import { NameLink } from '../components/link.tsx'
import { Empty, EmptyPage, Table } from '../components/table.tsx'
import { Moment } from '../components/time.tsx'
import { limitsText } from '../format/limits.ts'
import { Page } from '../layout/page.tsx'
import type { PageProps } from '../layout/page.tsx'
import { useQuery } from '../store/use-query.ts'

/** The kinds that workers have published, or the declarations of one. */
export function KindsPage({ route: { of: name } }: PageProps): VNode {
  const query = useQuery<PublishedKindsResponse>('kinds/published', 5_000)
  const kinds = query.data?.kinds
  if (name === null)
    return (
      <Page title="Kinds" query={query}>
        <KindList kinds={kinds} />
      </Page>
    )
  const published = kinds?.find(({ kind }) => kind === name)
  return (
    <Page
      title={`Kind ${name}`}
      heading={<bdi>{name}</bdi>}
      beside={published === undefined ? null : <EnqueueButton kind={name} />}
      parent="Kinds"
      query={query}
    >
      {kinds === undefined ? null : <Kind of={published} />}
    </Page>
  )
}

function KindList({ kinds }: { kinds: readonly PublishedKindResponse[] | undefined }): VNode {
  if (kinds?.length === 0) {
    return (
      <EmptyPage title="No kinds yet" example="await mill.worker().handle(kind, handler).start()">
        A worker publishes its kinds when it starts:
      </EmptyPage>
    )
  }
  return (
    <Table
      label="Kinds"
      isLoading={kinds === undefined}
      columns={[
        { label: 'Kind', className: 'k' },
        { label: 'Queue' },
        { label: 'Declared limits', className: 'w' },
        { label: 'Computed options', className: 'w' },
        { label: 'Workers', className: 'n w' },
      ]}
    >
      {kinds?.map((each) => (
        <tr key={each.kind}>
          <td class="k">
            <NameLink page="kinds" of={each.kind} isRow />
            {each.isOutbox ? <span class="tag">outbox</span> : null}
            {each.others.length > 0 ? <span class="tag retrying">workers disagree</span> : null}
          </td>
          <td data-label="queue">
            <Queue of={each} />
          </td>
          <td class="w">{declaredLimitsText(each)}</td>
          <td class="w">{each.computed.join(', ')}</td>
          <CountCell
            class="n w"
            of={[each, ...each.others].flatMap(({ workers }) => workers).length}
          />
        </tr>
      ))}
    </Table>
  )
}

function Queue({ of }: { of: DeclarationResponse }): VNode {
  if (of.computed.includes('queue')) return <span class="dim">computed</span>
  const queue = of.options['queue'] ?? 'default'
  return <NameLink page="queues" of={queue} />
}

function Kind({ of }: { of: PublishedKindResponse | undefined }): VNode {
  if (of === undefined) return <Empty>No worker has published this kind.</Empty>
  return (
    <>
      {of.others.length === 0 ? null : (
        <p class="why">
          Live workers disagree about this kind. The strictest of their limits apply, and the other
          options of the current declaration.
        </p>
      )}
      <Declaration title="Current declaration" of={of} />
      {of.others.map((other) => (
        <Declaration key={other.workers[0]} title="Declaration of other workers" of={other} />
      ))}
    </>
  )
}

function Declaration({ title, of }: { title: string; of: DeclarationResponse }): VNode {
  const facts = {
    type: of.isOutbox ? 'outbox' : 'job',
    ...of.options,
    ...Object.fromEntries(of.computed.map((option) => [option, 'computed from the input'])),
    queue: <Queue of={of} />,
    limits: declaredLimitsText(of) || 'none',
    published: <Moment at={of.appearedAt} />,
    workers: of.workers.join(', ') || 'none is live',
  }
  return (
    <section>
      <h2>{title}</h2>
      <dl class="facts declaration">
        {Object.entries<VNode | string | null>(facts).map(([name, value]) => (
          <Fragment key={name}>
            <dt>{name}</dt>
            <dd>{value ?? 'hidden'}</dd>
          </Fragment>
        ))}
      </dl>
    </section>
  )
}

function declaredLimitsText({ limits }: DeclarationResponse): string {
  const perGroup = limitsText(limits.perGroup)
  return [limitsText(limits), perGroup && `each group: ${perGroup}`].filter(Boolean).join('; ')
}

import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { formatNumber, sum } from '../../../../core/numbers.ts'
import type { KindsResponse } from '../../../api-types/actions.ts'
import type { QueuesResponse } from '../../../api-types/queues.ts'
import { isPausedWithAll } from '../../../pause-all.ts'
import { showDialog } from '../../components/dialog-host.tsx'
import { FormDialog } from '../../components/dialog.tsx'
import { filledFields, ReasonField } from '../../components/fields.tsx'
import { pluralize, sumCounts } from '../../format/numbers.ts'
import { notice } from '../../store/notice.ts'
import { useMayOperate } from '../../store/session.ts'
import { sendAllBatches } from '../../store/use-count.ts'
import { refetchAll, useQuery } from '../../store/use-query.ts'
import { useSeen } from '../../store/use-seen.ts'

type Verb = 'Pause' | 'Resume'

const MAX_NAMES = 8

const NO_QUEUES: Readonly<Record<Verb, string>> = {
  Pause: 'All queues are paused already.',
  Resume: 'They have been resumed already.',
}

export function AllQueuesButtons({ of }: { of: QueuesResponse | null }): VNode | null {
  if (!useMayOperate() || of === null) return null
  const button = (verb: Verb, Dialog: (props: DialogProps) => VNode): VNode => (
    <button
      type="button"
      class={verb === 'Resume' ? 'main' : ''}
      onClick={() => showDialog((close) => <Dialog {...{ of, close }} />)}
    >
      {verb} all queues
    </button>
  )
  return (
    <>
      {runningQueues(of).length > 0 ? button('Pause', PauseAllDialog) : null}
      {of.queues.some(isPausedWithAll) ? button('Resume', ResumeAllDialog) : null}
    </>
  )
}

/** The queues that are not paused. `known` may name further ones. */
function runningQueues(of: QueuesResponse, known: readonly string[] = []): readonly string[] {
  const names = new Set([...known, ...[...of.queues, ...of.kinds].map(({ queue }) => queue)])
  for (const { queue, pausedSince } of of.queues) if (pausedSince !== null) names.delete(queue)
  return [...names].toSorted()
}

interface DialogProps {
  readonly of: QueuesResponse
  readonly close: () => void
}

function PauseAllDialog({ close, ...props }: DialogProps): VNode {
  const of = useQuery<QueuesResponse>('queues').data ?? props.of
  const known = useQuery<KindsResponse>('kinds').data?.queues
  const queues = known === undefined ? null : runningQueues(of, known)
  return (
    <AllQueuesDialog
      verb="Pause"
      send={(why) => changeAll('Pause', filledFields({ why }))}
      {...{ of, queues, close }}
    />
  )
}

function ResumeAllDialog({ close, ...props }: DialogProps): VNode {
  const of = useQuery<QueuesResponse>('queues').data ?? props.of
  const pauses = of.queues.filter(isPausedWithAll)
  const [seen, watch] = useSeen(
    Object.fromEntries(pauses.map(({ queue, pausedSince }) => [queue, pausedSince])),
  )
  const send = (why: string): Promise<void> =>
    watch(changeAll('Resume', { ...filledFields({ why }), seen }))
  return <AllQueuesDialog verb="Resume" queues={Object.keys(seen)} {...{ of, send, close }} />
}

interface AllQueuesDialogProps extends DialogProps {
  readonly verb: Verb
  /** Null while they are counted. */
  readonly queues: readonly string[] | null
  readonly send: (why: string) => Promise<void>
}

function AllQueuesDialog({ verb, of, queues, send, close }: AllQueuesDialogProps): VNode {
  const [why, setWhy] = useState('')
  const subject = queues === null ? 'queues' : pluralize(queues.length, 'queue')
  const affected = new Set(queues)
  const held = of.queues.flatMap(({ queue, limits }) =>
    verb === 'Resume' && affected.has(queue) && limits?.heldUntil ? queue : [],
  )
  const kinds = of.kinds.filter(({ queue }) => affected.has(queue))
  const due = sumCounts(kinds.map((kind) => kind.due))
  const running = sum(kinds.map((kind) => kind.running))
  const others = of.queues.filter((each) => each.pausedSince !== null && !isPausedWithAll(each))
  return (
    <FormDialog
      title={`${verb} all queues`}
      close={close}
      submit={() => send(why)}
      action={queues?.length === 0 ? null : `${verb} ${subject}`}
      isDisabled={queues === null}
    >
      <p>
        {verb === 'Pause'
          ? 'Workers take no more jobs. Jobs can still be enqueued, and a queue that is first used later is not paused.'
          : 'Workers take jobs again from the queues that were paused together.'}
      </p>
      <p role="status">
        {queues === null ? (
          'Counting…'
        ) : queues.length === 0 ? (
          NO_QUEUES[verb]
        ) : (
          <>
            <Names of={queues} />: {pluralize(due, 'due job')}
            {verb === 'Pause'
              ? ` will wait, ${pluralize(running, 'running job')} will continue.`
              : '. Limits and the pauses of groups still apply.'}
          </>
        )}
      </p>
      {held.length === 0 ? null : (
        <p class="dim">
          These stay on hold after a rate limit error: <Names of={held} />.
        </p>
      )}
      {others.length === 0 ? null : (
        <p class="dim">
          Paused for another reason, and not resumed with the others:{' '}
          <Names of={others.map(({ queue }) => queue)} />.
        </p>
      )}
      <ReasonField value={why} set={setWhy} />
    </FormDialog>
  )
}

function Names({ of }: { of: readonly string[] }): VNode {
  return (
    <>
      {of.slice(0, MAX_NAMES).map((name, index) => (
        <span key={name}>
          {index === 0 ? '' : ', '}
          <bdi class="b">{name}</bdi>
        </span>
      ))}
      {of.length > MAX_NAMES ? ` and ${formatNumber(of.length - MAX_NAMES)} more` : ''}
    </>
  )
}

async function changeAll(verb: Verb, body: object): Promise<void> {
  try {
    const { applied } = await sendAllBatches(`queues/${verb.toLowerCase()}-all`, body)
    notice.set({
      text: `${pluralize(applied, 'queue')} ${applied === 1 ? 'was' : 'were'} ${verb.toLowerCase()}d.`,
    })
  } finally {
    void refetchAll()
  }
}

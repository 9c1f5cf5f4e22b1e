import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { formatNumber, sum } from '../../../../core/numbers.ts'
import type { AllQueuesResponse } from '../../../api-types/actions.ts'
import type { QueuesResponse } from '../../../api-types/operations.ts'
import { isPausedWithAll } from '../../../pause-all.ts'
import { showDialog } from '../../components/dialog-host.tsx'
import { FormDialog } from '../../components/dialog.tsx'
import { ErrorMessage, filledFields, ReasonField } from '../../components/fields.tsx'
import { pluralize, sumCounts } from '../../format/numbers.ts'
import { fetchApi } from '../../store/fetch-api.ts'
import { formatError } from '../../store/mutate.ts'
import { notice } from '../../store/notice.ts'
import { useMayOperate } from '../../store/session.ts'
import { sendAllBatches } from '../../store/use-count.ts'
import { refetchAll } from '../../store/use-query.ts'

type Verb = 'Pause' | 'Resume'

const MAX_NAMES = 8

export function AllQueuesButtons({ of }: { of: QueuesResponse | null }): VNode | null {
  if (!useMayOperate() || of === null) return null
  const paused = new Set(of.queues.flatMap((each) => (each.pausedSince === null ? [] : each.queue)))
  const isRunning = [...of.queues, ...of.kinds].some(({ queue }) => !paused.has(queue))
  const button = (verb: Verb): VNode => (
    <button
      type="button"
      class={verb === 'Resume' ? 'main' : ''}
      onClick={() => showDialog((close) => <AllQueuesDialog {...{ verb, of, close }} />)}
    >
      {verb} all queues
    </button>
  )
  return (
    <>
      {isRunning ? button('Pause') : null}
      {of.queues.some(isPausedWithAll) ? button('Resume') : null}
    </>
  )
}

interface DialogProps {
  readonly verb: Verb
  readonly of: QueuesResponse
  readonly close: () => void
}

function AllQueuesDialog({ verb, of, close }: DialogProps): VNode {
  const [queues, setQueues] = useState<readonly string[] | null>(null)
  const [error, setError] = useState<string | null>(null)
  const [why, setWhy] = useState('')
  useEffect(() => {
    fetchApi<AllQueuesResponse>(pathOf(verb), { body: { dryRun: true } }).then(
      ({ data }) => setQueues(data?.queues ?? []),
      (cause: unknown) => setError(formatError(cause)),
    )
  }, [verb])
  const send = (): void => {
    close()
    void changeAll(verb, why)
  }
  const subject = queues === null ? 'queues' : pluralize(queues.length, 'queue')
  const affected = new Set(queues)
  const held = of.queues.flatMap(({ queue, limits }) =>
    verb === 'Resume' && affected.has(queue) && limits?.heldUntil ? queue : [],
  )
  const kinds = of.kinds.filter(({ queue }) => affected.has(queue) && !held.includes(queue))
  const due = sumCounts(kinds.map((kind) => kind.due))
  const running = sum(kinds.map((kind) => kind.running))
  const others = of.queues.filter((each) => each.pausedSince !== null && !isPausedWithAll(each))
  return (
    <FormDialog
      title={`${verb} all queues`}
      close={close}
      submit={send}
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
          'There is no such queue.'
        ) : (
          <>
            <Names of={queues} />: {pluralize(due, 'due job')}
            {verb === 'Pause'
              ? ` will wait, ${pluralize(running, 'running job')} will continue.`
              : ' will start.'}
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
      <ErrorMessage>{error}</ErrorMessage>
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

function pathOf(verb: Verb): string {
  return `queues/${verb.toLowerCase()}-all`
}

async function changeAll(verb: Verb, why = ''): Promise<void> {
  notice.set({ text: verb === 'Pause' ? 'Pausing the queues…' : 'Resuming the queues…' })
  try {
    const { applied } = await sendAllBatches(pathOf(verb), filledFields({ why }))
    notice.set({
      text: `${pluralize(applied, 'queue')} ${applied === 1 ? 'was' : 'were'} ${verb.toLowerCase()}d.`,
    })
  } catch (error) {
    notice.set({
      text: `Not all queues were ${verb.toLowerCase()}d: ${formatError(error)}`,
      isError: true,
      undo: { label: 'Try again', run: () => void changeAll(verb, why) },
    })
  }
  void refetchAll()
}

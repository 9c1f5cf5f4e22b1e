import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { KindOptionsResponse, KindsResponse } from '../../api-types/actions.ts'
import { clock } from '../clock.ts'
import { routeUrl } from '../format/route-url.ts'
import { enqueueOnce, readKindOptions } from '../store/mutate-once.ts'
import { navigate } from '../store/route.ts'
import { session, useMayOperate } from '../store/session.ts'
import { useQuery } from '../store/use-query.ts'
import { showDialog } from './dialog-host.tsx'
import { FormDialog } from './dialog.tsx'
import { Checkbox, filledFields, ReasonField, TextField } from './fields.tsx'
import { JsonEditor, validateOptionalJson } from './json-editor.tsx'
import { Select } from './select.tsx'

export function EnqueueButton({ kind = '' }: { kind?: string }): VNode | null {
  const open = (): void => showDialog((close) => <EnqueueDialog kind={kind} close={close} />)
  return useMayOperate() ? (
    <button type="button" data-key="n" onClick={open}>
      Enqueue a job
    </button>
  ) : null
}

const EMPTY = {
  input: '',
  queue: '',
  priority: '',
  delay: '',
  dedupKey: '',
  group: '',
  cost: '',
  why: '',
}
/** The field of each computed option that the form can ask for. */
const FIELD_OF: Readonly<Partial<Record<string, keyof typeof EMPTY>>> = {
  queue: 'queue',
  priority: 'priority',
  group: 'group',
  cost: 'cost',
  dedup: 'dedupKey',
}
const PRIORITY_NAMES: Readonly<Record<number, string>> = {
  0: 'first',
  2: 'high',
  5: 'normal',
  8: 'low',
  9: 'last',
}
const PRIORITIES = Array.from({ length: 10 }, (_, level) => {
  const name = PRIORITY_NAMES[level]
  return [String(level), name === undefined ? String(level) : `${level} (${name})`] as const
})
const TYPING_DELAY_MS = 300

function EnqueueDialog({ kind, close }: { kind: string; close: () => void }): VNode {
  const [fields, setFields] = useState({ ...EMPTY, kind })
  const known = useQuery<KindsResponse>('kinds', 60_000).data
  const name = fields.kind.trim()
  const options = useKindOptions(name)
  const declared = options?.declared
  // The kind for which the operator has agreed to leave out computed options.
  const [waivedKind, setWaivedKind] = useState('')
  const omittedOf = (found: KindOptionsResponse | null): readonly string[] =>
    (found?.declared?.computed ?? []).filter((option) => {
      const key = FIELD_OF[option]
      return key === undefined || fields[key].trim() === ''
    })
  const omitted = omittedOf(options)
  const inputError = validateOptionalJson(fields.input)
  const field = (key: keyof typeof fields): { value: string; set: (value: string) => void } => ({
    value: fields[key],
    set: (value) => setFields((old) => ({ ...old, [key]: value })),
  })

  async function send(): Promise<void> {
    const missing = omittedOf(options ?? (await readKindOptions(name)))
    if (missing.length > 0 && waivedKind !== name)
      throw new Error(
        `Enter the options that this kind computes (${missing.join(', ')}), or confirm that you leave them out`,
      )
    const { id } = await enqueueOnce({
      path: 'jobs/enqueue',
      kind: name,
      subject: name,
      body: filledFields({ ...fields, kind: name, queue: fields.queue.trim() }),
      idField: 'id',
      inserted: 'The job was enqueued.',
    })
    navigate(routeUrl('jobs', id))
  }

  const like = declared === undefined ? options?.like : null
  const hint = (option: string, otherwise: string): string =>
    declared?.computed.includes(option) === true
      ? 'Required'
      : (declared?.options[option] ?? otherwise)
  const priority = declared?.options['priority'] ?? like?.priority
  return (
    <FormDialog
      title="Enqueue a job"
      close={close}
      submit={send}
      action="Enqueue"
      isDisabled={name === '' || inputError !== null}
    >
      <TextField label="Kind" suggestions={known?.kinds ?? []} {...field('kind')} />
      <p role="status" class="dim kind-source">
        {options === null ? null : <KindSource {...options} />}
      </p>
      <JsonEditor label="Input as JSON" rows={5} error={inputError} {...field('input')} />
      <div class="field-grid">
        <TextField
          label="Queue"
          placeholder={hint('queue', like?.queue ?? 'Default')}
          suggestions={known?.queues ?? []}
          {...field('queue')}
        />
        <Select
          label="Priority"
          of={[
            ['', priority === undefined ? hint('priority', 'Default') : `Default (${priority})`],
            ...PRIORITIES,
          ]}
          {...field('priority')}
        />
        <TextField label="Delay" placeholder="Such as 5m" {...field('delay')} />
        {session.get()?.seesPayloads === true ? (
          <>
            <TextField
              label={declared?.isOutbox === true ? 'Ordering key' : 'Dedup key'}
              placeholder={hint('dedup', hint('dedup.key', 'Optional'))}
              {...field('dedupKey')}
            />
            <TextField label="Group" placeholder={hint('group', 'Optional')} {...field('group')} />
          </>
        ) : null}
        {declared?.computed.includes('cost') === true || fields.cost !== '' ? (
          <TextField label="Cost" placeholder="Required" {...field('cost')} />
        ) : null}
      </div>
      {omitted.length === 0 ? null : (
        <Checkbox isChecked={waivedKind === name} set={(isSet) => setWaivedKind(isSet ? name : '')}>
          Enqueue without computing {omitted.join(', ')}
        </Checkbox>
      )}
      <ReasonField {...field('why')} />
    </FormDialog>
  )
}

function KindSource({ isDefined, declared, like, hasWorker }: KindOptionsResponse): VNode {
  return (
    <>
      {isDefined
        ? 'It gets the options of its definition, whose schema checks the input.'
        : declared !== undefined
          ? 'It gets the options that workers declare for this kind. Only the worker checks the input.'
          : like === null
            ? 'No job of this kind was found, so it gets the default options.'
            : 'It gets the retries, timeout and hooks of the newest job of this kind. Only the worker checks the input.'}
      {declared === undefined && like?.hasGroup === true
        ? ' That job has a group, which is not copied.'
        : ''}
      {hasWorker ? null : <span class="retrying"> No live worker handles this kind.</span>}
    </>
  )
}

function useKindOptions(kind: string): KindOptionsResponse | null {
  const [found, setFound] = useState<[kind: string, KindOptionsResponse | null]>(['', null])
  useEffect(() => {
    if (kind === '') return undefined
    let isStale = false
    const cancel = clock.after(TYPING_DELAY_MS, () => {
      // An invalid name is reported when the form is sent.
      readKindOptions(kind).then(
        (options) => (isStale ? undefined : setFound([kind, options])),
        () => undefined,
      )
    })
    return () => {
      isStale = true
      cancel()
    }
  }, [kind])
  return found[0] === kind ? found[1] : null
}

import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { QueueLimitsResponse } from '../../../api-types/values.ts'
import { FormDialog } from '../../components/dialog.tsx'
import { ErrorMessage } from '../../components/fields.tsx'
import { limitsText, otherLimits, parseLimitFields, toLimitFields } from '../../format/limits.ts'
import type { LimitFields } from '../../format/limits.ts'
import { sentence } from '../../format/states.ts'
import { fetchApi } from '../../store/fetch-api.ts'
import { formatError, mutate } from '../../store/mutate.ts'
import { notice } from '../../store/notice.ts'
import { refetchAll } from '../../store/use-query.ts'
import { targetText } from './queue-actions.ts'
import type { QueueTarget } from './queue-actions.ts'

interface LimitsDialogProps {
  readonly target: QueueTarget
  readonly override: QueueLimitsResponse
  /** What applies where the override sets nothing. */
  readonly inherited: QueueLimitsResponse
  readonly close: () => void
}

/** Changes or removes the override of a queue or a group. It stays open if a value is invalid. */
export function LimitsDialog({ target, override, inherited, close }: LimitsDialogProps): VNode {
  const [own, setOwn] = useState(toLimitFields(override))
  const [perGroup, setPerGroup] = useState(toLimitFields(override.perGroup))
  const [why, setWhy] = useState('')
  const [errorText, setErrorText] = useState<string | null>(null)
  const isGroup = target.group !== undefined
  const legend = isGroup ? 'This group' : 'Whole queue'
  const others = [
    { ...inherited, ...override },
    { ...inherited.perGroup, ...override.perGroup },
  ]
    .map((limits) => limitsText(otherLimits(limits)))
    .filter((text) => text !== '')

  async function save(limits: object): Promise<void> {
    try {
      await fetchApi('queues/limit', {
        body: { ...target, limits, ...(why === '' ? {} : { why }) },
      })
    } catch (error) {
      setErrorText(sentence(formatError(error)))
      return
    }
    close()
    const text = `The limits of the ${targetText(target)} were changed.`
    const restore = (): void =>
      void mutate('queues/limit', { ...target, limits: override }, () => ({
        text: 'The previous limits apply again.',
      }))
    notice.set({ text, undo: { label: 'Undo', run: restore } })
    void refetchAll()
  }

  const send = (): void => {
    try {
      void save({
        ...otherLimits(override),
        ...parseLimitFields(own, legend),
        ...(!isGroup && {
          perGroup: {
            ...otherLimits(override.perGroup),
            ...parseLimitFields(perGroup, 'Each group'),
          },
        }),
      })
    } catch (error) {
      setErrorText(formatError(error))
    }
  }
  return (
    <FormDialog
      title={`Limits of ${targetText(target)}`}
      close={close}
      submit={send}
      action="Save"
      extraButton={
        Object.keys(override).length === 0 ? null : (
          <button type="button" onClick={() => void save({})}>
            Remove override
          </button>
        )
      }
    >
      <p class="dim">
        They apply to all workers together, and a deploy does not change them. An empty field keeps{' '}
        {isGroup ? 'the limit for each group' : 'the declared limit'}, and <code>none</code> lifts
        it. Write a rate as <code>100 per min</code> or <code>100/1m</code>.
      </p>
      <Fields legend={legend} value={own} inherited={toLimitFields(inherited)} set={setOwn} />
      {isGroup ? null : (
        <Fields
          legend="Each group"
          value={perGroup}
          inherited={toLimitFields(inherited.perGroup)}
          set={setPerGroup}
        />
      )}
      {others.length === 0 ? null : (
        <p class="dim">These settings apply too, and Save keeps them: {others.join('; ')}.</p>
      )}
      <label>
        Reason
        <input value={why} onInput={(event) => setWhy(event.currentTarget.value)} />
      </label>
      <ErrorMessage>{errorText}</ErrorMessage>
    </FormDialog>
  )
}

const FIELDS = [
  ['concurrency', 'Concurrency'],
  ['rate', 'Rate'],
  ['burst', 'Burst'],
] as const

interface FieldsProps {
  readonly legend: string
  readonly value: LimitFields
  readonly inherited: LimitFields
  readonly set: (value: LimitFields) => void
}

function Fields({ legend, value, inherited, set }: FieldsProps): VNode {
  // A burst is part of its rate, so a new rate does not inherit it.
  const placeholders = value.rate === '' ? inherited : { ...inherited, burst: '' }
  return (
    <fieldset class="limit-fields">
      <legend>{legend}</legend>
      {FIELDS.map(([name, label]) => (
        <label key={name}>
          {label}
          <input
            value={value[name]}
            placeholder={placeholders[name]}
            autocomplete="off"
            autocapitalize="off"
            spellcheck={false}
            onInput={(event) => set({ ...value, [name]: event.currentTarget.value })}
          />
        </label>
      ))}
    </fieldset>
  )
}

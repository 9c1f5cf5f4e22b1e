import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { QueueLimitsResponse } from '../../../api-types/values.ts'
import { FormDialog } from '../../components/dialog.tsx'
import { filledFields } from '../../components/fields.tsx'
import { limitsText, otherLimits, parseLimitFields, toLimitFields } from '../../format/limits.ts'
import type { LimitFields } from '../../format/limits.ts'
import { useSeen } from '../../store/use-seen.ts'
import { setLimits, targetText } from './queue-actions.ts'
import type { QueueTarget } from './queue-actions.ts'

interface LimitsDialogProps {
  readonly target: QueueTarget
  readonly override: QueueLimitsResponse
  /** What applies where the override sets nothing. */
  readonly inherited: QueueLimitsResponse
  readonly close: () => void
}

/** Changes or removes the override of a queue or a group. */
export function LimitsDialog({ target, inherited, close, ...props }: LimitsDialogProps): VNode {
  const [{ limits: override }, watch] = useSeen({ limits: props.override })
  // Only the typed fields are kept, so that after a conflict the others show the new override.
  const [typed, setTyped] = useState<Partial<LimitFields>>({})
  const [typedPerGroup, setTypedPerGroup] = useState<Partial<LimitFields>>({})
  const own = { ...toLimitFields(override), ...typed }
  const perGroup = { ...toLimitFields(override.perGroup), ...typedPerGroup }
  const [why, setWhy] = useState('')
  const isGroup = target.group !== undefined
  const legend = isGroup ? 'This group' : 'Whole queue'
  const others = [
    { ...inherited, ...override },
    { ...inherited.perGroup, ...override.perGroup },
  ]
    .map((limits) => limitsText(otherLimits(limits)))
    .filter((text) => text !== '')

  const readFields = (): object => ({
    ...otherLimits(override),
    ...parseLimitFields(own, legend),
    ...(!isGroup && {
      perGroup: { ...otherLimits(override.perGroup), ...parseLimitFields(perGroup, 'Each group') },
    }),
  })
  const send = (button: HTMLElement | null): Promise<void> => {
    const limits = button?.getAttribute('name') === 'remove' ? {} : readFields()
    return watch(
      setLimits(target, { limits, seen: { limits: override }, ...filledFields({ why }) }),
    )
  }
  return (
    <FormDialog
      title={`Limits of ${targetText(target)}`}
      close={close}
      submit={send}
      action="Save"
      extraButton={
        Object.keys(override).length === 0 ? null : (
          <button type="submit" name="remove">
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
      <Fields
        legend={legend}
        value={own}
        inherited={toLimitFields(inherited)}
        set={(field) => setTyped({ ...typed, ...field })}
      />
      {isGroup ? null : (
        <Fields
          legend="Each group"
          value={perGroup}
          inherited={toLimitFields(inherited.perGroup)}
          set={(field) => setTypedPerGroup({ ...typedPerGroup, ...field })}
        />
      )}
      {others.length === 0 ? null : (
        <p class="dim">These settings apply too, and Save keeps them: {others.join('; ')}.</p>
      )}
      <label>
        Reason
        <input value={why} onInput={(event) => setWhy(event.currentTarget.value)} />
      </label>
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
  readonly set: (field: Partial<LimitFields>) => void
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
            onInput={(event) => set({ [name]: event.currentTarget.value })}
          />
        </label>
      ))}
    </fieldset>
  )
}

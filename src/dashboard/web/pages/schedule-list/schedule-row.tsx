import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { ScheduleResponse } from '../../../api-types/operations.ts'
import { Glyph } from '../../components/glyph.tsx'
import { RelativeTime, Moment } from '../../components/time.tsx'
import { Name, State } from '../../components/labels.tsx'
import { Link } from '../../components/link.tsx'
import { mutate } from '../../store/mutate.ts'
import { useMayOperate } from '../../store/session.ts'
import { cronText } from '../../format/cron-text.ts'
import { durationText } from '../../format/duration.ts'
import { statusOf } from '../../format/states.ts'
import { showDialog } from '../../components/dialog-host.tsx'
import { FormDialog } from '../../components/dialog.tsx'
import { filledFields, ReasonField } from '../../components/fields.tsx'
import { RemoveDialog } from './remove-dialog.tsx'

interface ScheduleRowProps {
  readonly schedule: ScheduleResponse
  readonly isOpen: boolean
  readonly toggle: () => void
}

/** When expanded, it shows the next times and the actions. */
export function ScheduleRow({ schedule, isOpen, toggle }: ScheduleRowProps): VNode {
  const { name, cron, everyMs, timezone, next, lastFireAt, lastJob, isPaused } = schedule
  const description = cron === null ? null : cronText(cron)
  const [first] = next
  return (
    <>
      <tr class={isOpen ? 'opened' : ''}>
        <td class="k">
          <button type="button" class="opens" aria-expanded={isOpen} data-row="" onClick={toggle}>
            <Name>{name}</Name>
          </button>
        </td>
        <td class="when">
          {cron === null
            ? `every ${durationText(everyMs ?? 0)}`
            : (description ?? <code>{cron}</code>)}
          {cron === null ? null : <span class="faint"> {timezone}</span>}
        </td>
        <td class="next">
          {isPaused ? (
            <>
              <Glyph name="paused" /> paused
            </>
          ) : first === undefined ? (
            'ended'
          ) : (
            <RelativeTime at={first} />
          )}
        </td>
        <td class="w">
          {lastFireAt === null ? <span class="faint">not yet</span> : <Moment at={lastFireAt} />}
        </td>
        <td class="st">
          {lastJob === null ? null : (
            <Link page="jobs" of={lastJob.id}>
              <State of={statusOf(lastJob)} />
            </Link>
          )}
        </td>
      </tr>
      {isOpen ? (
        <tr class="detail">
          <td colSpan={5}>
            <Detail {...schedule} />
          </td>
        </tr>
      ) : null}
    </>
  )
}

function Detail({
  name,
  kind,
  queue,
  group,
  cron,
  isPaused,
  overlap,
  next,
}: ScheduleResponse): VNode {
  const mayOperate = useMayOperate()
  return (
    <>
      <p>
        It enqueues <b>{kind}</b> in <b>{queue}</b>
        {typeof group === 'string' ? (
          <>
            {' '}
            for the group{' '}
            <b>
              <Name>{group}</Name>
            </b>
          </>
        ) : null}
        {cron === null ? '' : ' on the schedule '}
        {cron === null ? null : <code>{cron}</code>}.
        {overlap === 'skip'
          ? ' An occurrence is skipped while the previous job is unfinished.'
          : ''}
      </p>
      {next.length === 0 ? null : (
        <p>
          Next:{' '}
          {next.map((at, index) => (
            <>
              {index === 0 ? '' : ', '}
              <Moment at={at} />
            </>
          ))}
        </p>
      )}
      <div class="actions">
        {mayOperate ? (
          <>
            <button type="button" onClick={() => void runNow(name)}>
              Run now
            </button>
            <button
              type="button"
              onClick={() =>
                isPaused
                  ? void setPaused(name, false)
                  : showDialog((close) => <PauseDialog name={name} close={close} />)
              }
            >
              {isPaused ? 'Resume' : 'Pause'}
            </button>
            <button
              type="button"
              class="danger"
              onClick={() => showDialog((close) => <RemoveDialog name={name} close={close} />)}
            >
              Remove
            </button>
          </>
        ) : null}
        <Link page="jobs" query={{ schedule: name }}>
          Show its jobs
        </Link>
        <Link page="audit" query={{ name }}>
          Show its changes
        </Link>
      </div>
    </>
  )
}

function PauseDialog({ name, close }: { name: string; close: () => void }): VNode {
  const [why, setWhy] = useState('')
  const send = (): void => {
    close()
    void setPaused(name, true, why)
  }
  return (
    <FormDialog
      title={`Pause the schedule ${name}`}
      close={close}
      submit={send}
      action="Pause schedule"
    >
      <p>
        It enqueues no jobs until it is resumed, also after a deploy. Missed times are not caught
        up.
      </p>
      <ReasonField value={why} set={setWhy} />
    </FormDialog>
  )
}

async function runNow(name: string): Promise<void> {
  await mutate('schedules/run', { name }, () => ({ text: `${name} enqueued a job.` }))
}

async function setPaused(name: string, isPaused: boolean, why = ''): Promise<void> {
  await mutate(
    `schedules/${isPaused ? 'pause' : 'resume'}`,
    { name, ...filledFields({ why }) },
    () => ({
      text: `${name} was ${isPaused ? 'paused' : 'resumed'}.`,
      undo: {
        label: isPaused ? 'Resume' : 'Pause it again',
        run: () => setPaused(name, !isPaused),
      },
    }),
  )
}

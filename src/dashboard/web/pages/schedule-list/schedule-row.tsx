import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { ScheduleResponse } from '../../../api-types/schedules.ts'
import { ActionButton } from '../../components/action-button.tsx'
import { Glyph } from '../../components/glyph.tsx'
import { Moment, RelativeTime, ZonedMoment } from '../../components/time.tsx'
import { Name, State } from '../../components/labels.tsx'
import { Link } from '../../components/link.tsx'
import { useMayDelete, useMayOperate } from '../../store/session.ts'
import { cronText } from '../../format/cron-text.ts'
import { durationText } from '../../format/duration.ts'
import { pluralize } from '../../format/numbers.ts'
import { statusOf } from '../../format/states.ts'
import { showDialog } from '../../components/dialog-host.tsx'
import { FormDialog } from '../../components/dialog.tsx'
import { ReasonField } from '../../components/fields.tsx'
import { RemoveDialog } from './remove-dialog.tsx'
import { pause, resume, runNow } from './schedule-actions.ts'

interface ScheduleRowProps {
  readonly schedule: ScheduleResponse
  readonly isOpen: boolean
  readonly toggle: () => void
}

/** When expanded, it shows the next times and the actions. */
export function ScheduleRow({ schedule, isOpen, toggle }: ScheduleRowProps): VNode {
  const { name, cron, everyMs, timezone, next, lastFireAt, lastJob, isPaused, isEnded } = schedule
  const { pausedBy, pausedWhy } = schedule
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
          {isPaused && !isEnded ? (
            <>
              <Glyph name="paused" /> paused
              {pausedBy === null ? null : (
                <>
                  {' '}
                  by <Name>{pausedBy}</Name>
                </>
              )}
              {pausedWhy === null ? null : (
                <div class="dim">
                  <Name>{pausedWhy}</Name>
                </div>
              )}
            </>
          ) : first === undefined ? (
            'ended'
          ) : (
            <RelativeTime at={first} />
          )}
        </td>
        <td class="w">
          {lastFireAt === null ? (
            <span class="faint">not yet</span>
          ) : (
            <ZonedMoment at={lastFireAt} timezone={timezone} />
          )}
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

function Detail(schedule: ScheduleResponse): VNode {
  const { name, kind, queue, group, cron, timezone, isPaused, overlap, next } = schedule
  const mayOperate = useMayOperate()
  const mayDelete = useMayDelete()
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
      <Pause {...schedule} />
      <End {...schedule} />
      {next.length === 0 ? null : (
        <p>
          Next:
          {next.map((at) => (
            <>
              <br />
              <ZonedMoment at={at} timezone={timezone} />
            </>
          ))}
        </p>
      )}
      <div class="actions">
        {mayOperate ? (
          <>
            <ActionButton send={() => runNow(schedule)}>Run now</ActionButton>
            <ActionButton
              send={async () =>
                isPaused
                  ? resume(name, schedule.pausedSince)
                  : showDialog((close) => <PauseDialog name={name} close={close} />)
              }
            >
              {isPaused ? 'Resume' : 'Pause'}
            </ActionButton>
          </>
        ) : null}
        {mayDelete ? (
          <button
            type="button"
            class="danger"
            onClick={() => showDialog((close) => <RemoveDialog name={name} close={close} />)}
          >
            Remove
          </button>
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

function Pause({ pausedSince, pausedBy, pausedWhy }: ScheduleResponse): VNode | null {
  if (pausedSince === null) return null
  return (
    <p>
      {pausedBy === null ? (
        'It was paused'
      ) : (
        <>
          <bdi>{pausedBy}</bdi> paused it
        </>
      )}{' '}
      at <Moment at={pausedSince} />
      {pausedWhy === null ? null : (
        <>
          : “<bdi>{pausedWhy}</bdi>”
        </>
      )}
      .
    </p>
  )
}

function End({ endAt, jobCount, timesLeft, isEnded, timezone }: ScheduleResponse): VNode {
  const left = timesLeft === null ? '' : `${pluralize(timesLeft, 'time')} left. `
  return (
    <p>
      {isEnded ? 'It has ended. ' : left}It has enqueued {pluralize(jobCount, 'job')} at its regular
      times.
      {endAt === null ? null : (
        <>
          {' '}
          It has no times after <ZonedMoment at={endAt} timezone={timezone} />.
        </>
      )}
    </p>
  )
}

function PauseDialog({ name, close }: { name: string; close: () => void }): VNode {
  const [why, setWhy] = useState('')
  return (
    <FormDialog
      title={`Pause the schedule ${name}`}
      close={close}
      submit={() => pause(name, why)}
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

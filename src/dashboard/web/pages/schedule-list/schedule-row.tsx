import type { VNode } from 'preact'
import type { ScheduleAnswer, SchedulesAnswer } from '../../../api-types/operations.ts'
import { Glyph } from '../../components/glyph.tsx'
import { Distance, Moment } from '../../components/time.tsx'
import { Name, State, To } from '../../components/words.tsx'
import { act } from '../../store/act.ts'
import { useLook } from '../../store/page-looks.ts'
import { useMayOperate } from '../../store/session.ts'
import { cronText } from '../../format/cron-text.ts'
import { durationText } from '../../format/duration.ts'
import { doingOf } from '../../format/states.ts'

interface ScheduleRowProps {
  readonly schedule: ScheduleAnswer
  readonly isOpen: boolean
  readonly toggle: () => void
}

/** When expanded, it shows the next times and the actions. */
export function ScheduleRow({ schedule, isOpen, toggle }: ScheduleRowProps): VNode {
  const { name, cron, everyMs, timezone, next, lastFireAt, lastJob, isPaused } = schedule
  const words = cron === null ? null : cronText(cron)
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
          {cron === null ? `every ${durationText(everyMs ?? 0)}` : (words ?? <code>{cron}</code>)}
          {cron === null ? null : <span class="faint"> {timezone}</span>}
        </td>
        <td class="next">
          {isPaused ? (
            <>
              <Glyph name="paused" /> paused
            </>
          ) : first === undefined ? (
            'never'
          ) : (
            <Distance at={first} />
          )}
        </td>
        <td class="w">
          {lastFireAt === null ? <span class="faint">not yet</span> : <Moment at={lastFireAt} />}
        </td>
        <td class="st">
          {lastJob === null ? null : (
            <To page="jobs" of={lastJob.id}>
              <State of={doingOf(lastJob)} />
            </To>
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
  cron,
  isPaused,
  overlap,
  ...schedule
}: ScheduleAnswer): VNode {
  const mayOperate = useMayOperate()
  // With many schedules the list has only the next time of each.
  const { data } = useLook<SchedulesAnswer>(`schedules?name=${encodeURIComponent(name)}`)
  const next = data?.schedules[0]?.next ?? schedule.next
  return (
    <>
      <p>
        It enqueues <b>{kind}</b> in <b>{queue}</b>
        {cron === null ? '' : ' on the schedule '}
        {cron === null ? null : <code>{cron}</code>}.
        {overlap === 'skip'
          ? ' An occurrence is skipped while the previous job is unfinished.'
          : ''}
      </p>
      {next.length === 0 ? null : (
        <p>
          Next:{' '}
          {next.map((at, place) => (
            <>
              {place === 0 ? '' : ', '}
              <Moment at={at} />
            </>
          ))}
        </p>
      )}
      <div class="acts">
        {mayOperate ? (
          <>
            <button type="button" onClick={() => void runNow(name)}>
              Run now
            </button>
            <button type="button" onClick={() => void setPaused(name, !isPaused)}>
              {isPaused ? 'Resume' : 'Pause'}
            </button>
          </>
        ) : null}
        <To page="jobs" query={{ schedule: name }}>
          Show its jobs
        </To>
      </div>
    </>
  )
}

async function runNow(name: string): Promise<void> {
  await act('schedules/run', { name }, { text: `${name} enqueued a job.` })
}

async function setPaused(name: string, isPaused: boolean): Promise<void> {
  await act(
    `schedules/${isPaused ? 'pause' : 'resume'}`,
    { name },
    {
      text: `${name} was ${isPaused ? 'paused' : 'resumed'}.`,
      back: {
        label: isPaused ? 'Resume' : 'Pause it again',
        run: () => void setPaused(name, !isPaused),
      },
    },
  )
}

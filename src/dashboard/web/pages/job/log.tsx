import type { VNode } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { JobPageResponse, JobResponse } from '../../../api-types/jobs.ts'
import { CopyButton } from '../../components/copy-button.tsx'
import { Moment } from '../../components/time.tsx'
import { useLog } from './use-log.ts'

interface LogProps {
  readonly job: JobResponse
  readonly newest: NonNullable<JobPageResponse['log']>
}

// Scroll positions are rounded.
const END_TOLERANCE_PX = 4

/** The lines of `run.log`, oldest first. It follows new lines until the viewer scrolls up. */
export function Log({ job, newest }: LogProps): VNode {
  const { lines, hasEarlier, loadEarlier } = useLog(job.id, newest)
  const [isFollowing, setFollowing] = useState(true)
  const box = useRef<HTMLDivElement>(null)

  // Earlier lines are inserted above, and the viewer has requested them.
  const showEarlier = async (): Promise<void> => {
    await loadEarlier()
    setFollowing(false)
    box.current?.scrollTo({ top: 0 })
    box.current?.focus()
  }

  // The button goes away, so the focus moves to the log.
  const follow = (): void => {
    setFollowing(true)
    box.current?.focus()
  }

  useLayoutEffect(() => {
    if (isFollowing) box.current?.scrollTo({ top: box.current.scrollHeight })
  }, [lines, isFollowing])

  function onScroll({ currentTarget: at }: { currentTarget: HTMLDivElement }): void {
    setFollowing(at.scrollHeight - at.scrollTop - at.clientHeight <= END_TOLERANCE_PX)
  }

  return (
    <section>
      <div class="h">
        <h2>Log</h2>
        <span class="log-tools">
          {isFollowing && job.state === 'running' ? <span class="dim">Following</span> : null}
          {isFollowing ? null : (
            <button type="button" onClick={follow}>
              Go to the end
            </button>
          )}
          {hasEarlier ? (
            <button type="button" onClick={() => void showEarlier()}>
              Show earlier lines
            </button>
          ) : null}
          <CopyButton
            text={lines.map(({ at, run, text }) => `${at} run ${run}: ${text}`).join('\n')}
          />
        </span>
      </div>
      <div
        ref={box}
        class="job-log"
        role="log"
        aria-label="Log"
        aria-live="off"
        tabIndex={0}
        onScroll={onScroll}
      >
        {lines.map(({ at, run, text, cursor }, index) => (
          <div key={cursor}>
            {run === lines[index - 1]?.run ? null : <b>Run {run}</b>}
            <Moment at={at} exact />
            <bdi>{text}</bdi>
          </div>
        ))}
      </div>
    </section>
  )
}

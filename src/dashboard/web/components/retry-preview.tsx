import type { VNode } from 'preact'
import { blockedJobText } from '../../../core/format/blocked-job-text.ts'
import type { BulkProgress } from '../store/run-batches.ts'
import { Checkbox } from './fields.tsx'

interface RetryPreviewProps {
  /** The result of the dry run. */
  readonly count: BulkProgress | null
  readonly isForced: boolean
  readonly setForced: (isForced: boolean) => void
}

/** What a retry means for workflows and hooks. It is empty for other changes. */
export function RetryPreview({ count, isForced, setForced }: RetryPreviewProps): VNode {
  const blocked = count?.blocked ?? []
  const needsForce = isForced || blocked.some(({ reason }) => reason !== 'hook-unfinished')
  return (
    <>
      <NameList title="These steps run again, with new idempotency keys" names={count?.repeated} />
      <NameList
        title="These steps completed after the failure. The retry does not undo them"
        names={count?.afterFailure}
      />
      {Object.entries(BLOCKED).map(([reason, title]) => (
        <NameList
          key={reason}
          title={title}
          names={blocked.flatMap((job) => (reasonOf(job) === reason ? blockedJobText(job) : []))}
        />
      ))}
      {needsForce ? (
        <Checkbox isChecked={isForced} set={setForced}>
          Retry anyway. Steps that a hook has undone run again only with “Retry from here”
        </Checkbox>
      ) : null}
    </>
  )
}

const BLOCKED = {
  'hook-unfinished':
    'These jobs are skipped until their hooks, or those of their parents or children, have ended',
  'hook-has-run':
    'These jobs are skipped, because a hook may have undone their steps, or those of their parents',
  'hook-obsolete':
    'These jobs are skipped. They are hooks of jobs that were retried, or children of deleted workflows that a hook has compensated',
  'keeps-carry':
    'These jobs are skipped, because they keep their carry, with which their handler may skip the steps to repeat',
  'older-input':
    'These jobs are skipped, because their dedup keys have newer jobs, whose work they could overwrite',
  caught:
    'These jobs are skipped, because a workflow has continued after a failure, and may have compensated for it',
  'in-doubt':
    'These jobs are skipped, because a failed at-most-once step would run again. Check whether it took effect',
} as const

function reasonOf(job: NonNullable<BulkProgress['blocked']>[number]): keyof typeof BLOCKED {
  if (job.isInDoubt) return 'in-doubt'
  return job.isCaught ? 'caught' : job.reason
}

export function NameList({
  title,
  names,
}: {
  title: string
  names: readonly string[] | undefined
}): VNode | null {
  if (names === undefined || names.length === 0) return null
  return (
    <>
      <p class="retrying">{title}:</p>
      <ul class="step-names" aria-label={title}>
        {names.map((name) => (
          <li key={name}>
            <bdi>{name}</bdi>
          </li>
        ))}
      </ul>
    </>
  )
}

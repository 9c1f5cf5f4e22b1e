import type { VNode } from 'preact'
import type { PageName } from '../../api-types/overview.ts'

interface PageInfo {
  /** An SVG path, 16 by 16. */
  readonly icon: string
  /** Shown below the heading. Null if the heading says it. */
  readonly description: string | null
}

export const PAGE_INFO: Readonly<Record<PageName, PageInfo>> = {
  overview: {
    icon: 'M2 2h5v6H2zM9.5 2H14v3.5H9.5zM9.5 8H14v6H9.5zM2 10.5h5V14H2z',
    description: null,
  },
  jobs: {
    icon: 'M5.5 3.5H14M5.5 8H14M5.5 12.5H14M2 3.5h.5M2 8h.5M2 12.5h.5',
    description: 'All jobs that are waiting, running or finished, newest first.',
  },
  failures: {
    icon: 'M8 2l6.5 11.5h-13zM8 6.5v3.3M8 11.7v.1',
    description: 'Failed runs, grouped by kind and error.',
  },
  queues: {
    icon: 'M8 2l6 3-6 3-6-3zM2 8l6 3 6-3M2 11l6 3 6-3',
    description: 'The backlog, throughput and failure rate of each queue and kind.',
  },
  workers: {
    icon: 'M4 4h8v8H4zM6.5 1.5V4M9.5 1.5V4M6.5 12v2.5M9.5 12v2.5M1.5 6.5H4M1.5 9.5H4M12 6.5h2.5M12 9.5h2.5',
    description: null,
  },
  schedules: {
    icon: 'M2 3.5h12V14H2zM2 7h12M5 1.8v3M11 1.8v3',
    description: 'Recurring jobs, with their next and last run.',
  },
  streams: {
    icon: 'M1.5 5c2-2.5 4-2.5 6.5 0s4.5 2.5 6.5 0M1.5 11c2-2.5 4-2.5 6.5 0s4.5 2.5 6.5 0',
    description: 'Event streams, and how far behind each consumer is.',
  },
  locks: {
    icon: 'M3 7h10v7H3zM5.2 7V4.8a2.8 2.8 0 0 1 5.6 0V7',
    description: 'The locks that are held, and how many callers wait for each.',
  },
  outboxes: {
    icon: 'M14 2L2 6.8l4.8 2.4L9.2 14zM14 2L6.8 9.2',
    description: 'Messages that are delivered in order for each key.',
  },
  audit: {
    icon: 'M3.5 1.8h9v12.4h-9zM6 5h4M6 8h4M6 11h2',
    description: 'Who changed what in the last 90 days, and why.',
  },
  kinds: {
    icon: 'M2 2h5.5L14 8.5 8.5 14 2 7.5zM5 5h.1',
    description: 'The options and limits that workers declare for each kind.',
  },
  server: { icon: 'M2 2.5h12V7H2zM2 9h12v4.5H2zM4.5 4.75h.1M4.5 11.25h.1', description: null },
}

/** Always next to a label, so screen readers skip it. */
export function Icon({ path }: { path: string }): VNode {
  return (
    <svg class="g" viewBox="0 0 16 16" aria-hidden="true">
      <path d={path} />
    </svg>
  )
}

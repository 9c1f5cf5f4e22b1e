// pg-boss writes one name in three ways: `retry_limit`, `retrylimit` up to release 9, and
// `retryLimit` in the options of a schedule. Here all are `retrylimit`.

/** What queues, jobs and the options of schedules have in common. Times are in seconds. */
export interface Settings {
  readonly policy?: string
  readonly priority?: number
  readonly retrylimit?: number
  readonly retrydelay?: number
  readonly retrybackoff?: boolean
  readonly retrydelaymax?: number
  readonly expireseconds?: number | undefined
  readonly heartbeatseconds?: number
  readonly deletionseconds?: number | undefined
  readonly retentionseconds?: number
  readonly retentionminutes?: number
  readonly singletonkey?: string
  readonly deadletter?: string
}

export interface QueueColumns extends Settings {
  readonly name: string
  readonly pausedon?: string
}

export interface JobColumns extends Settings {
  readonly id: string
  readonly name: string
  readonly state: string
  readonly retrycount: number
  readonly createdon: string
  readonly startafter: string
  readonly keepuntil: string
  readonly startedon?: string
  readonly singletonon?: string
  readonly groupid?: string
  readonly grouptier?: string
  readonly blocked?: boolean
  readonly blocking?: boolean
  readonly oncomplete?: boolean
}

export interface ScheduleColumns {
  readonly name: string
  readonly key?: string
  readonly kind?: string
  readonly cron: string
  readonly timezone?: string
  readonly options?: Settings & {
    readonly missed?: string
    readonly precision?: string
    readonly expireinseconds?: number
    readonly expireinminutes?: number
    readonly expireinhours?: number
    readonly deleteafterseconds?: number
    readonly singletonseconds?: number
    readonly startafter?: unknown
    readonly group?: { readonly id?: string; readonly tier?: string }
  }
}

/** Parses a row. Columns that are NULL are left out, like those that a release does not have. */
export function columnsOf<Columns>(json: string): Columns {
  return JSON.parse(json, (_name, value: unknown) => {
    if (typeof value !== 'object' || value === null) return value ?? undefined
    return Object.fromEntries(
      Object.entries(value).map(([name, each]) => [name.replaceAll('_', '').toLowerCase(), each]),
    )
  })
}

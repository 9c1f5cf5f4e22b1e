import type { Database } from '../database/connect.ts'
import type { Mill } from '../mill.ts'
import type { OpenOptions } from '../open-options.ts'
import type { WorkerOptions } from '../worker/options.ts'
import type { FleetWorker } from './fleet-worker.ts'

/** The address of one member of a fleet. */
export interface FleetMember extends Pick<OpenOptions, 'schema' | 'prefix' | 'listenUrl'> {
  /** As the first argument of `open`. Members with the same URL or pool share connections. */
  database: Database
}

/** The members of a fleet, by name. */
export type FleetMembers = Readonly<Record<string, FleetMember>>

/** Options for `openFleet`. `connections` applies to each database, the others to each member. */
export interface FleetOptions extends Omit<OpenOptions, 'schema' | 'prefix' | 'listenUrl'> {
  /**
   * The members, or a function that returns them. The function is called every 30 seconds, by
   * `refresh`, and at most once a second when `get` is called with an unknown name. If it throws or
   * takes 10 seconds, the last list stays. An invalid entry in its result affects only that member.
   */
  members: FleetMembers | (() => FleetMembers | Promise<FleetMembers>)
}

/** An entry of `fleet.list()`. */
export interface FleetMemberStatus {
  readonly name: string
  /** The state of the member's client in this process. It is `'closed'` until its first use. */
  readonly state: 'opening' | 'open' | 'closed' | 'failed'
  /** Why the last attempt to open it failed. Absent once an attempt has succeeded. */
  readonly error?: Error
}

/** Many installations of Millrace, in one or more databases, with shared connections. */
export interface Fleet extends AsyncDisposable {
  /**
   * Returns the client of a member, and opens it if necessary. Throws `InvalidOptionError` for an
   * unknown or undefined name, and otherwise what `open` throws. A failure is not cached.
   * The runs of a removed member still get its client.
   */
  get(name: string | undefined): Promise<Mill>
  /**
   * Returns the client of the partition for `key`, such as a tenant's id. `7` and `'7'` are the same
   * key. Throws `InvalidOptionError` if the members do not come from `partitions`, and otherwise what
   * `get` throws.
   */
  for(key: string | number | bigint): Promise<Mill>
  /**
   * Keeps all members open, and calls `callback` for each present, future and reopened client. Use it
   * to register schedules and run consumers. Nothing waits for it. If it rejects while its client is
   * open, the fleet logs a warning and calls it again after 5 seconds.
   */
  onOpen(callback: (mill: Mill, name: string) => unknown): void
  /** Returns the members and their states, without a query. */
  list(): readonly FleetMemberStatus[]
  /** Reads `members` again, and resolves when removed members have closed. If the read fails, it rejects, and the last list stays. */
  refresh(): Promise<void>
  /** Creates one worker for all present and future members. */
  worker(options?: WorkerOptions): FleetWorker
  /** Stops all workers, then closes all clients and connections. */
  close(): Promise<void>
}

import type { Schema, SchemaIn, SchemaOut } from '../../core/schema.ts'
import type { Changed, Ids } from '../change/bulk.ts'
import type { JobKind } from '../define/kind.ts'

type SignalsOf<K extends JobKind> = NonNullable<NonNullable<K['~types']>['signals']>
type Declared<K extends JobKind> = keyof SignalsOf<K> & string

/**
 * The name of a signal that a kind declares, such as `'approved'`. A suffix distinguishes multiple
 * instances: `'approved:page 2'`.
 */
export type SignalName<K extends JobKind> = [Declared<K>] extends [never]
  ? `the kind "${K['name']}" declares no signals in defineJob()`
  : Declared<K> | `${Declared<K>}:${string}`

type SchemaOf<K extends JobKind, N extends string> = Schema &
  SignalsOf<K>[keyof SignalsOf<K> & (N extends `${infer Base}:${string}` ? Base : N)]

/** The type of the data that `signal` accepts for a signal name. */
export type SignalIn<K extends JobKind, N extends string> = SchemaIn<SchemaOf<K, N>>

/** The type of the data that `run.waitFor` returns: the output of the signal's schema. */
export type SignalOf<K extends JobKind, N extends string> = SchemaOut<SchemaOf<K, N>>

type SignalArgs<K extends JobKind, N extends string> =
  undefined extends SignalIn<K, N>
    ? [data?: SignalIn<K, N>, options?: SignalOptions]
    : [data: SignalIn<K, N>, options?: SignalOptions]

/** Options for `signal`. */
export interface SignalOptions {
  /**
   * Makes the call idempotent: a job stores one signal per name and id. Use the id of the event or
   * request that caused the signal. After `run.restart` the ids of read signals are kept for 7
   * days. Default: none.
   */
  id?: string | undefined
}

/** The result of `signal`. */
export interface SignalResult extends Changed {
  /** The number of dead jobs that will receive the signal when they are retried. Absent if none. */
  readonly stored?: number
}

/** The method of a producer that sends signals to workflows. */
export interface SignalSender<Which = Ids | { dedupKey: string }> {
  /**
   * Sends a signal to jobs that have not ended. The handler receives it even if it starts to wait
   * later. Pass their ids, or `{ dedupKey }`. Other filters work only outside of a transaction.
   *
   * `run.waitFor` returns the first signal with a name. `run.receive` returns every one, so pass an
   * `id` if you may repeat the call. `matched` counts the jobs of this kind that were found,
   * `applied` those that have not ended. A dead job keeps the signal for its retry, and counts in
   * `stored`. A job of another kind gets no signal, and the client logs a warning.
   *
   * `applied` does not mean that the handler reads the signal: another signal or the timeout may
   * have come first. To decide an approval, update a row conditionally in the signal's transaction.
   *
   * Throws `InvalidOptionError`, `InvalidInputError` or `PayloadTooLargeError` before anything is
   * written.
   *
   * @example
   * ```ts
   * await mill.signal(order, id, 'packed', { parcel: 'P-7' })
   * ```
   */
  signal<K extends JobKind, N extends SignalName<K>>(
    kind: K,
    which: Which,
    ...signal: [name: N, ...data: SignalArgs<K, N>]
  ): Promise<SignalResult>
}

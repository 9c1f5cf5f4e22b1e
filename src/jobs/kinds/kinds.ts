import { checkName } from '../../core/names.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { InvalidOptionError } from '../../errors.ts'
import { decisionParams } from '../../journal/decisions.ts'
import type { DecisionOptions } from '../../journal/decisions.ts'
import type { JobKind } from '../define/kind.ts'
import { declaredKind, readDeclaration } from './declared-kind.ts'
import { kindRecords } from './kind-records.ts'
import type { KindRecord } from './kind-records.ts'
import { forgetKind, listKinds } from './kind-statements.ts'

/**
 * The kinds and outboxes that workers have published.
 *
 * @example
 * ```ts
 * for (const { kind, options, workers } of await mill.kinds.list())
 *   console.log(kind, options.queue, workers.length)
 * ```
 */
export interface Kinds {
  /** Lists all published kinds, by name. */
  list(): Promise<readonly KindRecord[]>
  /** Returns a published kind, or null if no worker has published it. */
  get(name: string): Promise<KindRecord | null>
  /**
   * Returns a kind for `enqueue` or `schedule` with the declaration that applies now, or null if no
   * worker has published it. It has no input schema. A call with it throws `InvalidOptionError` if
   * it omits a computed option, if it needs a merge function, or if the kind is an outbox.
   */
  declared(name: string): Promise<JobKind | null>
  /**
   * Deletes the declarations of a kind, and the limits that only it declares. Its jobs stay.
   * Returns false if the kind is unknown. Throws `InvalidOptionError` if a live worker declares it.
   */
  forget(name: string, options?: DecisionOptions): Promise<boolean>
}

export function createKinds({ runner }: { readonly runner: () => Runner }): Kinds {
  return {
    list: async () => kindRecords(await runner().run(listKinds, { kind: null })),
    async get(name) {
      const kind = checkName('kind', name)
      return kindRecords(await runner().run(listKinds, { kind }))[0] ?? null
    },
    async declared(name) {
      const declaration = await readDeclaration(runner(), checkName('kind', name))
      return declaration === null ? null : declaredKind(name, declaration)
    },
    async forget(name, options) {
      const params = { kind: checkName('kind', name), ...decisionParams('kinds.forget()', options) }
      const [row] = await runner().run(forgetKind, params)
      if (typeof row?.worker !== 'string') return row?.is_forgotten === true
      const fix = `the live worker ${row.worker} declares it. Stop the workers that handle it first. A killed worker counts as live for a minute.`
      throw new InvalidOptionError('kind', name, fix)
    },
  }
}

import type { Engine, Query, Queryable, Session } from '../../../src/database/database.ts'

/** Counts how often the server plans each statement. Plans inside functions are not visible. */
export interface PlanCounter {
  watch(engine: Engine): Engine
  /** The plans since the previous count. */
  count(): Promise<ReadonlyMap<string, number>>
}

const CUSTOM_PLANS: Query = {
  name: 'custom_plans',
  text: `select split_part(name, '~', 1) as name, sum(custom_plans)::int4 as plans from pg_prepared_statements group by 1`,
  values: [],
}

export function createPlanCounter(): PlanCounter {
  const plans = new Map<string, number>()
  // How to read the new custom plans of each session that was used since the previous count.
  const readers = new Set<() => Promise<void>>()
  const add = (name: string, count: number) => plans.set(name, (plans.get(name) ?? 0) + count)

  function createReader(session: Session): () => Promise<void> {
    const send = session.query.bind(session)
    const totals = new Map<string, number>()
    return async () => {
      // The client may have closed an idle connection.
      for (const row of await send(CUSTOM_PLANS).catch(() => [])) {
        const [name, total] = [String(row['name']), Number(row['plans'])]
        const added = total - (totals.get(name) ?? 0)
        if (added > 0) add(name, added)
        totals.set(name, total)
      }
    }
  }

  function watchSession(session: Session, isPrepared: boolean): Session {
    const reader = createReader(session)
    function watchSender<T extends Queryable>(sender: T): T {
      const send = sender.query.bind(sender)
      sender.query = (query) => {
        if (!isPrepared || query.isUnprepared === true) add(query.name, 1)
        else readers.add(reader)
        return send(query)
      }
      return sender
    }
    const transaction = session.transaction.bind(session)
    session.transaction = (work) => transaction((tx) => work(watchSender(tx)))
    return watchSender(session)
  }

  return {
    watch(engine) {
      const connect = engine.connect.bind(engine)
      engine.connect = async (options) =>
        watchSession(await connect(options), options.prepare ?? true)
      return engine
    },
    async count() {
      const reads = [...readers].map((read) => read())
      readers.clear()
      await Promise.all(reads)
      const counted = new Map(plans)
      plans.clear()
      return counted
    },
  }
}

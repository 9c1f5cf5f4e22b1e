import type { Engine, Query, Queryable, Session } from '../../../src/database/database.ts'

/** Counts how often the server plans each statement. Plans inside functions are not visible. */
export interface PlanCounter {
  watch(engine: Engine): Engine
  count(): Promise<ReadonlyMap<string, number>>
}

const CUSTOM_PLANS: Query = {
  name: 'custom_plans',
  text: `select split_part(name, '~', 1) as name, custom_plans::int4 as plans from pg_prepared_statements`,
  values: [],
}

export function createPlanCounter(): PlanCounter {
  const plans = new Map<string, number>()
  const sessions: Session[] = []
  const add = (name: string, count: number) => plans.set(name, (plans.get(name) ?? 0) + count)

  function countUnprepared<T extends Queryable>(sender: T, isPrepared: boolean): T {
    const send = sender.query.bind(sender)
    sender.query = (query) => {
      if (!isPrepared || query.isUnprepared === true) add(query.name, 1)
      return send(query)
    }
    return sender
  }

  return {
    watch(engine) {
      const connect = engine.connect.bind(engine)
      engine.connect = async (options) => {
        const isPrepared = options.prepare ?? true
        const session = countUnprepared(await connect(options), isPrepared)
        const transaction = session.transaction.bind(session)
        session.transaction = (work) => transaction((tx) => work(countUnprepared(tx, isPrepared)))
        sessions.push(session)
        return session
      }
      return engine
    },
    async count() {
      // The client may have closed a connection that no job used.
      const results = sessions.splice(0).map((each) => each.query(CUSTOM_PLANS).catch(() => []))
      for (const row of (await Promise.all(results)).flat())
        add(String(row['name']), Number(row['plans']))
      return plans
    },
  }
}

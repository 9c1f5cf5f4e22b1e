// The rules of jobs.retry, without a database: a workflow runs during an outage, dies, and is retried after it.

export interface Part {
  readonly type: 'step' | 'call' | 'call-many' | 'wait'
  /** It fails during the outage. A wait times out then; its signal is sent when the outage is over. */
  readonly fails: boolean
  readonly onFailure:
    | 'throw'
    | 'wrap'
    | 'ignore'
    | 'fall back'
    | 'notify and rethrow'
    | 'give up'
    | 'refund and give up'
}

export interface Outcome {
  /** The names of the parts, and of their reactions, that had an effect. */
  readonly effects: readonly string[]
  readonly state: string
}

/** `from`: the index of a part. */
export function expectedOutcome(parts: readonly Part[], from: number | undefined): Outcome {
  const effects: string[] = []
  const log = new Map<string, 'completed' | 'failed' | 'handled'>()

  /** Returns the failure that the handler threw, if any. */
  function run(isDown: boolean): { readonly state: string; readonly thrown?: string } {
    const received: string[] = []
    function perform(name: string, fails = false): boolean {
      for (const failure of received) log.set(failure, 'handled')
      if (!log.has(name)) {
        log.set(name, fails && isDown ? 'failed' : 'completed')
        if (log.get(name) === 'completed') effects.push(name)
      }
      if (log.get(name) !== 'completed') received.push(name)
      return log.get(name) === 'completed'
    }
    for (const [index, { fails, onFailure }] of parts.entries()) {
      const name = String(index)
      if (perform(name, fails) || onFailure === 'ignore') continue
      if (onFailure.includes(' and ') || onFailure === 'fall back') perform(`after ${name}`)
      if (onFailure === 'fall back') continue
      return onFailure.endsWith('give up') ? { state: 'dead' } : { state: 'dead', thrown: name }
    }
    return perform('last', true) ? { state: 'completed' } : { state: 'dead', thrown: 'last' }
  }

  const { thrown } = run(true)
  const names = [...log.keys()]
  const later = new Set(log.has(String(from)) ? names.slice(names.indexOf(String(from))) : [])
  for (const [name, state] of log)
    if (state === 'failed' || name === thrown || later.has(name)) log.delete(name)
  const { state } = run(false)
  const waits = new Set(parts.flatMap(({ type }, index) => (type === 'wait' ? String(index) : [])))
  return { state, effects: effects.filter((name) => !waits.has(name)) }
}

import { defineJob, typed } from 'millrace'
import type { JobKind } from 'millrace'

interface LoadTypes {
  name: 'load'
  input: LoadInput
  parsed: LoadInput
  carry: undefined
  result: unknown
}

interface LoadInput {
  /** When it was enqueued, by the machine's clock, which all processes of a load share. */
  readonly enqueuedAt: number
}

/** A job that does nothing: what is measured is everything around it. */
export const loadKind: JobKind<LoadTypes> = defineJob('load', { input: typed<LoadInput>() })

/** `count` inputs with the current time. */
export function* loadInputs(count: number): Generator<LoadInput, void> {
  const enqueuedAt = Date.now()
  for (let index = 0; index < count; index += 1) yield { enqueuedAt }
}

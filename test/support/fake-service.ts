import { fakeEffect } from '../../src/testing/index.ts'

export interface FakeService<Value = unknown, Result = void> {
  (value: Value, idempotencyKey?: string): Promise<Result>
  readonly applied: readonly Value[]
}

/** A `fakeEffect` for a service whose second argument is the idempotency key. */
export function fakeService<Value = unknown, Result = void>(
  name: string,
  apply?: (value: Value) => Result | Promise<Result>,
): FakeService<Value, Result> {
  const effect = fakeEffect(name, apply)
  const call = (value: Value, idempotencyKey?: string) => effect(value, { idempotencyKey })
  return Object.assign(call, { applied: effect.applied })
}

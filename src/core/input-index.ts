import { InvalidInputError } from '../errors.ts'
import { asRefusal, refusalCodeOf } from './refusal.ts'

/** Puts the index of the input in front of the path of each issue. */
export function atIndex(error: InvalidInputError, index: number): InvalidInputError {
  const issues = error.issues.map((issue) => ({ ...issue, path: [index, ...issue.path] }))
  const indexed = new InvalidInputError(error.kind, issues, { cause: error.cause })
  const code = refusalCodeOf(error)
  return code === undefined ? indexed : asRefusal(code, indexed)
}

/** Names the index in the message of an invalid input. The `issues` keep their paths, on which programs rely. */
export function prepareAtIndex<T>(index: number, prepare: () => T | Promise<T>): T | Promise<T> {
  try {
    const prepared = prepare()
    return prepared instanceof Promise
      ? prepared.catch((error: unknown) => throwAtIndex(error, index))
      : prepared
  } catch (error) {
    return throwAtIndex(error, index)
  }
}

function throwAtIndex(error: unknown, index: number): never {
  if (!(error instanceof InvalidInputError)) throw error
  throw Object.assign(atIndex(error, index), { issues: error.issues })
}

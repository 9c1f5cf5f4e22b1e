import { InvalidOptionError } from '../../errors.ts'

const BEGIN = /^\s*(?:begin|start\s+transaction)(?:\s+(?:work|transaction))?\s*(?=;|$)/i
// At the end of a query these keywords cannot be inside a string literal. After a semicolon, `end` may
// close a function body.
const END =
  /(?:^|(?<=;)(?!\s*end))\s*(commit|end|rollback|abort)(?:\s+(?:work|transaction))?[\s;]*$/i
const COMMITS = /^(?:commit|end)$/i

/**
 * Returns a function that turns the application's `begin`, `commit` and `rollback` into savepoints. A helper with a
 * transaction of its own would otherwise end that of the run, and its writes would commit without the job.
 */
export function createSavepointRewriter(): (text: string) => string {
  let depth = 0
  return (text) => {
    const nested = text.replace(BEGIN, () => `savepoint millrace_${(depth += 1)}`)
    return nested.replace(END, (_all, keyword: string) => {
      if (depth === 0) throw unpairedError(keyword)
      const savepoint = `savepoint millrace_${depth}`
      depth -= 1
      return COMMITS.test(keyword) ? `release ${savepoint}` : `rollback to ${savepoint}`
    })
  }
}

function unpairedError(keyword: string): InvalidOptionError {
  return new InvalidOptionError(
    'text',
    keyword,
    'Millrace ends this transaction. Return to commit it, or throw to roll it back. For a part of it, send a plain `begin` first.',
  )
}

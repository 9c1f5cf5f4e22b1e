import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { cwd } from 'node:process'
import { MillraceError } from '../../errors.ts'
import type { Json } from '../../index.ts'

/** A webhook as it arrives: two headers, and the body. */
export interface Delivery {
  /**
   * The header `x-github-delivery`. It is unique, and stays the same if GitHub sends the webhook
   * again.
   */
  readonly id: string
  /** The header `x-github-event`. */
  readonly event: string
  readonly body: string
}

/** The parsed body. */
export type Payload = Json

/** The payloads are in a separate package, because applications do not need them. */
export class MissingPayloadsError extends MillraceError {
  readonly code = 'MISSING_PAYLOADS'

  constructor(options: ErrorOptions) {
    super(
      `the package "${PACKAGE}" is not installed; it holds the webhooks that the demo processes. Run: npm install --no-save ${PACKAGE}@7`,
      options,
    )
  }
}

/**
 * Reads the webhooks of `@octokit/webhooks-examples`, in the order of the package. Resolves the
 * package from each of `origins`, which are paths or URLs of files. Throws `MissingPayloadsError` if
 * it is not installed.
 */
export function readDeliveries(origins: readonly string[] = DEFAULT_ORIGINS): readonly Delivery[] {
  return examplesIn(pathOfPackage(origins)).flatMap(({ name, examples }) =>
    examples.map((example, index) => ({
      id: deliveryId(`${name} ${index}`),
      event: name,
      body: JSON.stringify(example),
    })),
  )
}

/** Parses a body. */
export function parseBody(body: string): Payload {
  const payload: Payload = JSON.parse(body)
  return payload
}

const PACKAGE = '@octokit/webhooks-examples'

interface ExamplesOfEvent {
  readonly name: string
  readonly examples: readonly object[]
}

// Next to Millrace, or in the project of the user: `npx` installs packages elsewhere.
const DEFAULT_ORIGINS: readonly string[] = [import.meta.url, join(cwd(), 'package.json')]

function pathOfPackage(origins: readonly string[]): string {
  const causes: unknown[] = []
  for (const origin of origins) {
    try {
      return createRequire(origin).resolve(PACKAGE)
    } catch (cause) {
      causes.push(cause)
    }
  }
  throw new MissingPayloadsError({ cause: new AggregateError(causes) })
}

/** Reads the JSON of the package. */
function examplesIn(path: string): readonly ExamplesOfEvent[] {
  const events: readonly ExamplesOfEvent[] = JSON.parse(readFileSync(path, 'utf8'))
  return events
}

// The examples have no headers. The id is derived from the position in the package, so it is the same in
// every demo. It has the form of GitHub's ids.
function deliveryId(position: string): string {
  const hash = createHash('sha256').update(position).digest('hex')
  return [
    hash.slice(0, 8),
    hash.slice(8, 12),
    hash.slice(12, 16),
    hash.slice(16, 20),
    hash.slice(20, 32),
  ].join('-')
}

import { open } from 'millrace'
import type { Mill } from 'millrace'

// Module variables do not survive a hot reload, but globalThis does.
const shared: typeof globalThis & { mill?: Promise<Mill> } = globalThis

export function getMill(): Promise<Mill> {
  shared.mill ??= open({ env: 'DATABASE_URL' }).catch((error: unknown) => {
    delete shared.mill // the next request tries again
    throw error
  })
  return shared.mill
}

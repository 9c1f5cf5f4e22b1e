import * as kinds from '../../../src/jobs/kinds/kind-statements.ts'
import { checkBareJob } from '../../../src/worker/outdated/bare-job-statements.ts'
import { columnsOf } from './columns-of.ts'
import type { Described } from './columns-of.ts'

export const kindColumns: readonly Described[] = [
  columnsOf(checkBareJob, { lacks_expiry: 'bool' }),
  columnsOf(kinds.getDeclaration, { declaration: 'text' }),
  columnsOf(kinds.listKinds, {
    kind: 'text',
    declaration: 'text',
    appeared_at: 'float8',
    workers: 'text',
  }),
  columnsOf(kinds.publishKinds, { status: 'text' }),
  columnsOf(kinds.forgetKind, { is_forgotten: 'bool', worker: 'text' }),
]

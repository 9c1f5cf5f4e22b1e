import { findServer } from '../../importer/bullmq/redis/connection.ts'
import { parseCrontab } from '../../importer/graphile-worker/crontab.ts'
import { importFrom } from '../../importer/import-from.ts'
import { exportedKinds } from '../../importer/kinds.ts'
import { shutdownSignal } from '../../index.ts'
import { EXIT_OK, EXIT_NEGATIVE } from '../exit-code.ts'
import type { ExitCode } from '../exit-code.ts'
import { printWarning } from '../input/option-warnings.ts'
import type { Output } from '../output/output.ts'
import type { ImportRequest } from './import-options.ts'
import { reportText } from './report-text.ts'

/** Exits with 1 while something stays, so that a script can repeat the command. */
export async function runImport(
  { crontab, module, redis, ...options }: ImportRequest,
  output: Output,
): Promise<ExitCode> {
  const report = await importFrom({
    ...options,
    redis: redis === undefined ? undefined : findServer(redis, module?.path),
    // A transaction needs no help to end cleanly, but jobs that are held in Redis do.
    createSignal: redis === undefined || options.isDryRun ? undefined : createSignal,
    crontab: parseCrontab(crontab),
    kinds: module === undefined ? undefined : exportedKinds(module.path, module.exported),
  })
  output.document(report, () => reportText(report))
  return report.left === 0 && report.schedules.every(({ outcome }) => outcome === 'moves')
    ? EXIT_OK
    : EXIT_NEGATIVE
}

function createSignal(): AbortSignal {
  const signal = shutdownSignal()
  signal.addEventListener('abort', () =>
    printWarning(
      'The import stops after the current batch. If you end it sooner, run it again: jobs may be held in Redis.',
    ),
  )
  return signal
}

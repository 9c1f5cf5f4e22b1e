import { parseCrontab } from '../../importer/graphile-worker/crontab.ts'
import { importFrom } from '../../importer/import-from.ts'
import { exportedKinds } from '../../importer/kinds.ts'
import { EXIT_OK, EXIT_NEGATIVE } from '../exit-code.ts'
import type { ExitCode } from '../exit-code.ts'
import type { Output } from '../output/output.ts'
import type { ImportRequest } from './import-options.ts'
import { reportText } from './report-text.ts'

/** Exits with 1 while something stays, so that a script can repeat the command. */
export async function runImport(
  { crontab, module, ...options }: ImportRequest,
  output: Output,
): Promise<ExitCode> {
  const report = await importFrom({
    ...options,
    crontab: parseCrontab(crontab),
    kinds: module === undefined ? undefined : exportedKinds(module.path, module.exported),
  })
  output.document(report, () => reportText(report))
  return report.left === 0 && report.schedules.every(({ outcome }) => outcome === 'moves')
    ? EXIT_OK
    : EXIT_NEGATIVE
}

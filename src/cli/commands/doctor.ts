import type { Command } from 'commander'
import { diagnose } from '../../index.ts'
import { requireExistingDatabase } from '../input/config.ts'
import { EXIT_OK, EXIT_NEGATIVE } from '../exit-code.ts'
import { diagnosisText, hasErrors } from '../output/findings-text.ts'
import { runCommand } from '../run-command.ts'
import { createTargetOption } from '../input/targets.ts'
import type { TargetFlags } from '../input/targets.ts'

export function addDoctorCommand(program: Command): void {
  program
    .command('doctor')
    .description(
      'diagnose problems with the server and the jobs; exits with 1 if there is an error',
    )
    .addOption(createTargetOption())
    .action(({ target: targets }: TargetFlags, command: Command) =>
      runCommand(
        command,
        async ({ config, output }) => {
          const { schema, prefix, listenUrl } = config
          const found = await diagnose(requireExistingDatabase(config), {
            schema,
            prefix,
            listenUrl,
            targets,
          })
          output.document(found, () => diagnosisText(found))
          return hasErrors(found) ? EXIT_NEGATIVE : EXIT_OK
        },
        ({ diagnoseFleet }, invocation) => diagnoseFleet(invocation, targets),
      ),
    )
}

import { millraceCommand } from '../../database/migrate/migration-command.ts'
import { formatAge } from '../../core/format/quantities.ts'
import { createFinding } from './check.ts'
import type { CheckResult, CheckContext } from './check.ts'
import { writtenTimes } from './table-statements.ts'

/** How far the clock of this machine is from the server's. `machineNow` reads the former. */
export function checkClockOffset(
  { executor, limits }: CheckContext,
  machineNow: () => number,
): CheckResult {
  const offset = machineNow() - executor.clock.now()
  const size = formatAge(Math.abs(offset))
  if (Math.abs(offset) < limits.clockMs) {
    return { passed: [`the clocks of this machine and of the server differ by ${size}`] }
  }
  const finding = createFinding('warning', 'clock-offset', {
    message: `the clock of this machine is ${size} ${offset > 0 ? 'ahead of' : 'behind'} the server's. Millrace uses the server's time, but a date that your code computes, as for the at option, is off by this much.`,
    cure: 'Synchronize the clocks of both: timedatectl set-ntp true',
  })
  return { findings: [finding] }
}

/** Times ahead of the server's own show that its clock was set back. */
export async function checkClockJumps({
  runner,
  limits,
  executor,
}: CheckContext): Promise<CheckResult> {
  const [row] = await runner.run(writtenTimes, {})
  const ahead = (row?.written_at ?? 0) - (row?.server_at ?? 0)
  if (ahead < limits.clockMs) return { passed: ["the server's clock was not set back"] }
  const finding = createFinding('error', 'clock-jumped', {
    message: `the tables have times that are ${formatAge(ahead)} ahead of the server's clock: it was set back, or was wrong before. What was written with these times waits until then.`,
    cure: `Correct the server's clock: timedatectl set-ntp true. Once it is correct, list the jobs that wait: ${millraceCommand(executor.namespace, 'jobs list --waiting scheduled --waiting retrying')}. Start only those whose delay is not intended: ${millraceCommand(executor.namespace, 'jobs reschedule <ids> --delay 0s')}`,
  })
  return { findings: [finding] }
}

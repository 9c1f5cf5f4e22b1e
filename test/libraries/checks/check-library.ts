import { inspect } from 'node:util'
import type { TransactionOf, TransactionSource } from 'millrace'
import { createFixture, isCrashTest } from './fixture.ts'
import { concurrentChecks } from './concurrent-checks.ts'
import { crashChecks } from './crash-checks.ts'
import { enqueueChecks } from './enqueue-checks.ts'
import { fleetChecks } from './fleet-checks.ts'
import { runChecks } from './run-checks.ts'
import type { Subject } from './subject.ts'

/** With `any` as the type of a transaction, everything would compile. */
type TypedSubject<Tx> = Subject<Tx> & (0 extends 1 & Tx ? never : unknown)

/** Runs the checks that every library must pass. It uses no test runner, because Bun runs it too. */
export async function checkLibrary<Db extends TransactionSource>(
  name: string,
  db: Db,
  subject: NoInfer<TypedSubject<TransactionOf<Db>>>,
): Promise<void> {
  const fixture = await createFixture(subject.embedded)
  const checks = isCrashTest
    ? crashChecks(fixture, db, subject)
    : {
        ...enqueueChecks(fixture, subject),
        ...concurrentChecks(fixture, subject),
        ...runChecks(fixture, db, subject),
        ...fleetChecks(fixture, subject),
      }
  for (const [title, check] of Object.entries(checks)) {
    try {
      await check()
      process.stdout.write(`✔ ${name}: ${title}\n`)
    } catch (error) {
      process.stdout.write(`✖ ${name}: ${title}\n${inspect(error)}\n`)
      process.exitCode = 1
    }
    await fixture.reset()
  }
  await fixture.close()
  await subject.close()
}

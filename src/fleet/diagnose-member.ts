import { createEngine } from '../database/connect.ts'
import { STATEMENT_TIMEOUT_MS } from '../database/start.ts'
import { diagnoseWithLimits } from '../health/diagnose.ts'
import type { DiagnoseOptions } from '../health/diagnose.ts'
import { LIMITS } from '../health/doctor/check.ts'
import type { SharedChecks } from '../health/doctor/run-diagnosis.ts'
import type { Diagnosis } from '../health/finding.ts'
import type { ResolvedMember } from './members.ts'

/** `diagnose` for one of many members. Throws `DatabaseError` if its database cannot be reached. */
export function diagnoseMember(
  member: ResolvedMember & Pick<DiagnoseOptions, 'targets'>,
  shared: SharedChecks,
): Promise<Diagnosis> {
  return diagnoseWithLimits(member.database, { ...member, shared }, LIMITS)
}

/** Throws `DatabaseError` if the member's own server does not accept a connection. */
export async function testConnection({ database }: ResolvedMember): Promise<void> {
  await using engine = await createEngine(database)
  const session = await engine.connect({ purpose: 'verify', timeoutMs: STATEMENT_TIMEOUT_MS })
  await session.close()
}

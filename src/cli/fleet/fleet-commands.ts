import { MEMBER } from '../../core/contracts/command-target.ts'
import { formatCount } from '../../core/format/quantities.ts'
import { machineTime } from '../../core/time/clock.ts'
import { diagnoseMember } from '../../fleet/diagnose-member.ts'
import type { ResolvedMember } from '../../fleet/members.ts'
import { migrations, openFleet, verify } from '../../index.ts'
import type { Database, Diagnosis, Fleet, Mill, UpOptions } from '../../index.ts'
import { EXIT_OK } from '../exit-code.ts'
import type { ExitCode } from '../exit-code.ts'
import { clientOptions, memberConfig, requireExistingDatabase } from '../input/config.ts'
import { diagnosisText, findingsText, hasErrors } from '../output/findings-text.ts'
import { problemLines, upText, verificationText } from '../output/migration-text.ts'
import { oneLine } from '../output/output.ts'
import { memberStatsText } from '../output/stats-text.ts'
import { watch } from '../output/watch.ts'
import type { FleetInvocation } from '../input/config.ts'
import type { TargetFlags, Targets } from '../input/targets.ts'
import { repeatedLimits } from './repeated-limits.ts'
import type { MemberLimit } from './repeated-limits.ts'
import { createReport, printReport, sections } from './report.ts'
import type { Report } from './report.ts'
import { locate, visitMembers } from './visit-members.ts'
import type { Outcome } from './visit-members.ts'

export async function migrateFleet(
  { fleet, output }: FleetInvocation,
  { late, distribute }: UpOptions,
): Promise<ExitCode> {
  output.info(`migrating ${formatCount(fleet.members.length, 'member')}`)
  const outcomes = await visitMembers(
    // Citus assigns nodes in turn. Concurrent distributions retry their locks, and each retry skips a node.
    { ...fleet, isSequential: distribute },
    async (member) => {
      await using tables = migrations(member.database, namespaceOf(member))
      return await tables.up({
        late,
        distribute,
        partitions: member.partitions?.length,
        onWait: ({ message }) => output.info(`${member.name}: ${message}`),
      })
    },
    (outcome, count) => {
      const text =
        'error' in outcome
          ? 'failed'
          : `applied ${formatCount(outcome.result.applied.length, 'migration')}`
      output.info(`[${count}/${fleet.members.length}] ${outcome.member}: ${text}`)
    },
  )
  const report = createReport(outcomes, {
    isOk: () => true,
    text: ({ applied, ...rest }) =>
      upText({
        ...rest,
        applied:
          applied.length < 2 ? applied : [`${applied.length} migrations, up to ${applied.at(-1)}`],
      }),
  })
  return printReport(report, output)
}

export async function grantFleet(
  { fleet, output }: FleetInvocation,
  role: string,
): Promise<ExitCode> {
  const outcomes = await visitMembers(fleet, async (member) => {
    await using tables = migrations(existingDatabase(member), namespaceOf(member))
    return { statements: await tables.grants(role) }
  })
  const text = (): string => oneLine(`granted privileges to ${role}`)
  return printReport(createReport(outcomes, { isOk: () => true, text }), output)
}

export async function fleetStatus(
  { fleet, output }: FleetInvocation,
  isCheck: boolean,
): Promise<ExitCode> {
  const outcomes = await visitMembers(fleet, async (member) => {
    await using tables = migrations(existingDatabase(member), namespaceOf(member))
    return await tables.status()
  })
  const { json, text } = createReport(outcomes, {
    generalize: fleet.members,
    isOk: ({ problems }) => problems.length === 0,
    text: (status) =>
      isCheck || status.problems.length > 0
        ? problemLines(status).join('\n')
        : `at version ${status.version}, this release needs ${status.needed}`,
  })
  if (isCheck && json.ok && !output.isJson) return EXIT_OK
  return printReport({ json, text }, output)
}

export async function verifyFleet({ fleet, output }: FleetInvocation): Promise<ExitCode> {
  const outcomes = await visitMembers(fleet, (member) =>
    verify(existingDatabase(member), namespaceOf(member)),
  )
  return printReport(
    createReport(outcomes, {
      generalize: fleet.members,
      isOk: ({ disagreements }) => disagreements.length === 0,
      // A column depends on the length of the schema's name, and would make each member's text differ.
      text: (found) =>
        verificationText({
          ...found,
          disagreements: found.disagreements.map((each) => ({ ...each, line: null })),
        }),
    }),
    output,
  )
}

export async function diagnoseFleet(
  { fleet, output }: FleetInvocation,
  targets: Targets | undefined,
): Promise<ExitCode> {
  const limited: MemberLimit[] = []
  const checked = new Set<string>()
  const databases: (Diagnosis & { readonly database: string })[] = []
  const outcomes = await visitMembers(fleet, (member) => {
    const location = locate(member)
    existingDatabase(member)
    const withTargets = { ...member, targets }
    return diagnoseMember(withTargets, {
      claim(scope, node = '') {
        // Another login has its own settings and limits.
        const key = `${scope} ${node} ${scope === 'server' ? location.server : member.databaseKey}`
        return !checked.has(key) && Boolean(checked.add(key))
      },
      onLimitedQueues: (rows) => void limited.push(...rows.map((row) => ({ ...row, member }))),
      report: (diagnosis) => void databases.push({ database: location.database, ...diagnosis }),
    })
  })
  for (const { member, finding } of repeatedLimits(limited)) {
    databases.push({
      database: locate(member).database,
      at: new Date(machineTime()),
      findings: [finding],
      passed: [],
      skipped: [],
    })
  }
  const report = createReport(outcomes, { isOk: (found) => !hasErrors(found), text: problemsText })
  const byName = [...Map.groupBy(databases, ({ database }) => `database ${database}`)]
  const shared = sections(
    byName.map(([name, logins]) => ({
      name,
      text: [...new Set(logins.map(problemsText))].filter(Boolean).join('\n') || 'ok',
    })),
  )
  const failed = byName.filter(([, logins]) => logins.some(hasErrors)).length
  const json = { ...report.json, ok: report.json.ok && failed === 0, databases }
  const errors = failed === 0 ? '' : `; errors in ${formatCount(failed, 'database')}`
  return printReport({ json, text: [...shared, report.text + errors].join('\n') }, output)
}

function problemsText(diagnosis: Diagnosis): string {
  return diagnosisText({ ...diagnosis, passed: [] })
}

interface StatsOptions extends TargetFlags {
  readonly queue?: readonly string[]
  readonly attention?: boolean
  readonly watch?: boolean
  readonly everyMs: number
}

export async function fleetStats(
  { config, fleet: { options, ...list }, output }: FleetInvocation,
  flags: StatsOptions,
): Promise<ExitCode | void> {
  // The report has the errors, so they are not logged too.
  await using fleet = await openFleet({
    ...clientOptions(config),
    members: options.members,
    migrate: 'check',
    logger: false,
  })
  const read = <T>(work: (mill: Mill) => Promise<T>): Promise<readonly Outcome<T>[]> =>
    visitMembers(list, async (member) => {
      existingDatabase(member)
      return work(await fleet.get(member.name))
    })

  async function readStats(): Promise<Report> {
    const outcomes = await read((mill) => mill.jobs.stats({ queue: flags.queue }))
    const { json, text } = createReport(outcomes, { isOk: () => true, text: () => '' })
    return {
      json,
      text: `${memberStatsText(outcomes.filter((each) => 'result' in each))}\n${text}`,
    }
  }

  if (flags.attention === true) {
    const outcomes = await read((mill) => mill.health.attention({ targets: flags.target }))
    return printReport(
      createReport(outcomes, { isOk: (findings) => findings.length === 0, text: findingsText }),
      output,
    )
  }
  return flags.watch === true
    ? await watch(readStats, output, flags.everyMs)
    : printReport(await readStats(), output)
}

/** For `metrics` and `dashboard`, which create neither tables nor an embedded database. */
export function openExistingFleet({
  config,
  fleet: { options, members },
}: FleetInvocation): Promise<Fleet> {
  for (const member of members) existingDatabase(member)
  return openFleet({
    ...clientOptions(config),
    members: options.members,
    migrate: 'check',
    documents: 'text',
  })
}

function existingDatabase(member: ResolvedMember): Database {
  return requireExistingDatabase(memberConfig({ isJson: false }, member))
}

function namespaceOf({ schema, prefix, name }: ResolvedMember): {
  schema: string
  prefix: string
  [MEMBER]: string
} {
  return { schema, prefix, [MEMBER]: name }
}

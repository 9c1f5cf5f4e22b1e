import { open, shutdownSignal } from '../../index.ts'
import type { Mill } from '../../index.ts'
import { EXIT_OK, EXIT_NEGATIVE } from '../exit-code.ts'
import type { ExitCode } from '../exit-code.ts'
import type { Invocation } from '../run-command.ts'
import { isCorrect, check } from './check.ts'
import { readDigest } from './digest.ts'
import type { DigestFacts } from './digest.ts'
import { readEvidence } from './evidence.ts'
import { ACTIVITIES } from './activities.ts'
import { readDeliveries } from './payloads.ts'
import type { Delivery } from './payloads.ts'
import { claimSchemas, withNames, removeSchemas } from './schemas.ts'
import { processDeliveries } from './process-deliveries.ts'
import { createProgress } from './progress.ts'
import { CONSUMER } from './projection.ts'
import { reportDocument, reportText } from './report.ts'
import type { Report, StreamFacts } from './report.ts'
import { openDemoDatabase } from './database.ts'
import type { DemoDatabase } from './database.ts'
import { readSummary } from './summary.ts'
import type { Summary } from './summary.ts'
import { CREATE_TABLES } from './tables.ts'

/**
 * Runs `millrace demo`. An application receives 329 webhooks, stores each one and enqueues its job in
 * one transaction, and processes them. A projection reads their events. At the end the demo compares
 * the tables with the payloads, and exits with 0 only if everything matches.
 */
export async function runDemo({ config, output }: Invocation): Promise<ExitCode> {
  const deliveries = readDeliveries()
  const signal = shutdownSignal()
  output.info(startText(deliveries.length, config.database === undefined))
  await using demoDatabase = await openDemoDatabase(config)
  await using mill = await prepare(demoDatabase)
  const { application, schemas } = demoDatabase
  const progress = createProgress(output, deliveries.length)
  await processDeliveries({ mill, application, schemas, signal }, deliveries, progress)
  if (signal.aborted) {
    output.document(null, () => 'interrupted before completion')
    return EXIT_NEGATIVE
  }
  demoDatabase.keep()
  const report = await readReport(demoDatabase, mill, deliveries)
  output.document(reportDocument(report), () => reportText(report))
  return isCorrect(report.findings) ? EXIT_OK : EXIT_NEGATIVE
}

/** Runs `millrace demo --remove`, which drops what an earlier demo left on a server. */
export async function removeDemo({ config, output }: Invocation): Promise<ExitCode> {
  await using demoDatabase = await openDemoDatabase(config)
  const removed = await removeSchemas(demoDatabase.application, demoDatabase.schemas)
  output.document({ removed }, () =>
    removed.length === 0
      ? 'nothing to remove'
      : removed.map((name) => `removed ${name}`).join('\n'),
  )
  return EXIT_OK
}

/** Creates the schemas and the tables of the application. Millrace creates its own tables. */
export async function prepare({
  application,
  schemas,
}: Pick<DemoDatabase, 'application' | 'schemas'>): Promise<Mill> {
  await claimSchemas(application, schemas)
  for (const text of CREATE_TABLES) await application.query(withNames(text, schemas))
  const { schema, prefix } = schemas
  // Without a logger, because some runs fail on purpose. The report shows them.
  return open(application.database, { schema, prefix, migrate: 'auto', logger: false })
}

function startText(count: number, isEmbedded: boolean): string {
  const where = isEmbedded ? 'an embedded PostgreSQL' : 'a PostgreSQL server'
  return `${count} GitHub webhooks arrive and are processed, on ${where}`
}

async function readReport(
  demoDatabase: DemoDatabase,
  mill: Mill,
  deliveries: readonly Delivery[],
): Promise<Report> {
  const { application, schemas } = demoDatabase
  const evidence = await readEvidence(application, schemas)
  const summary = await readSummary({ mill, application, schemas })
  const workflow = await readDigest(mill)
  return {
    database: demoDatabase.database,
    schema: schemas.schema,
    deliveries: deliveries.length,
    summary,
    repositories: evidence.repositories,
    senders: evidence.senders,
    stream: await readStream(mill),
    workflow,
    findings: check(evidence, deliveries),
    next: nextCommands(summary, workflow, demoDatabase.options),
    dashboard: `npx --no-install millrace dashboard${demoDatabase.options}`,
    cleanup: demoDatabase.cleanup,
  }
}

async function readStream(mill: Mill): Promise<StreamFacts> {
  const [last] = await mill.streams.consumers(ACTIVITIES)
  const { offset, lag } = last ?? { offset: 0, lag: 0 }
  return { stream: ACTIVITIES.name, head: offset + lag, consumer: CONSUMER, lag }
}

function nextCommands(
  { retried, gaveUp }: Summary,
  workflow: DigestFacts | null,
  options: string,
): readonly string[] {
  return [
    'jobs list --state dead',
    ...(gaveUp === null ? [] : [`jobs show ${gaveUp.id}`]),
    ...(retried === null ? [] : [`jobs journal ${retried.job.id}`]),
    ...(workflow === null ? [] : [`jobs steps ${workflow.id}`]),
    'jobs list --kind github.pull_request --limit 5',
    `streams read ${ACTIVITIES.name} --limit 5`,
    'schedules list',
  ].map((command) => `npx --no-install millrace ${command}${options}`)
}

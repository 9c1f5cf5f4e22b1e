import type { INestApplicationContext, LoggerService, ModuleMetadata } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import type { Mill } from 'millrace'
import { MILL } from 'millrace/nestjs'
import type { MillraceModuleOptions } from 'millrace/nestjs'
import { onTestFinished } from 'vitest'
import { databaseOfFile, freshSchema } from '../support/file-database.ts'

/** Options for tables that no other test uses. */
export async function freshOptions(): Promise<MillraceModuleOptions> {
  return { database: await databaseOfFile(), schema: await freshSchema(), migrate: 'auto' }
}

/** Starts a Nest application, which is closed after the test. */
export async function start(
  metadata: ModuleMetadata,
  logger: LoggerService | false = false,
): Promise<{ app: INestApplicationContext; mill: Mill }> {
  const root = { module: class AppModule {}, ...metadata }
  const app = await NestFactory.createApplicationContext(root, { logger, abortOnError: false })
  onTestFinished(() => app.close())
  return { app, mill: app.get(MILL) }
}

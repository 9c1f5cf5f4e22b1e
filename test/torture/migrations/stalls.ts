import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'
import type { MigrateProcess } from './migrate-process.ts'

/**
 * Slows down each command of a migration while it holds its locks, so that workers are blocked as
 * with tables of millions of rows. A step can be held for longer.
 */
export async function stallSteps(url: string, seconds: number): Promise<void> {
  await runSql(
    url,
    `create table public.held_step (after integer not null);
     create function public.stall() returns event_trigger language plpgsql as $$ begin
       perform pg_sleep(${seconds}) where tg_tag <> 'COMMENT';
       while (select max(id) from millrace.migrations) in (select after from public.held_step) loop
         perform pg_sleep(0.01);
       end loop;
     end $$;
     create event trigger stall on ddl_command_end
       when tag in ('CREATE TABLE', 'ALTER TABLE', 'CREATE INDEX', 'DROP INDEX', 'CREATE FUNCTION', 'CREATE TRIGGER', 'DROP TRIGGER', 'COMMENT')
       execute function public.stall()`,
  )
}

export async function endStalls(url: string): Promise<void> {
  await runSql(
    url,
    'drop event trigger stall; drop function public.stall(); drop table public.held_step',
  )
}

/**
 * Kills a process that migrates inside the step after this version. The step is held until then: some
 * take less time than it takes to see them.
 */
export async function killInside(
  url: string,
  version: number,
  start: () => MigrateProcess,
): Promise<void> {
  await runSql(url, 'insert into public.held_step values ($1)', [version])
  const migrating = start()
  await untilInside(url, version)
  await migrating.kill()
  await runSql(url, 'delete from public.held_step')
}

async function untilInside(url: string, version: number): Promise<void> {
  await until(
    async () => {
      const [row] = await runSql(
        url,
        `select max(id) = $1 and exists (
           select from pg_stat_activity
           where datname = current_database() and wait_event = 'PgSleep' and pid <> pg_backend_pid()
         ) as is_inside
         from millrace.migrations`,
        [version],
      )
      return row?.['is_inside'] === true
    },
    { ms: 60_000, every: 5 },
  )
}

/** The newest migration that is applied. */
export async function versionOf(url: string): Promise<number> {
  const [row] = await runSql(url, 'select max(id) as version from millrace.migrations')
  return Number(row?.['version'])
}

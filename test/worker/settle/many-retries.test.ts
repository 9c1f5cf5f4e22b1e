// @module-tag slow
import { expect, onTestFinished, test } from 'vitest'
import { defineJob } from 'millrace'
import { setup } from '../../support/mill.ts'

test('many settlements that retry at once cause no listener warning', async () => {
  const warnings: string[] = []
  const onWarning = ({ name }: Error): void => void warnings.push(name)
  process.on('warning', onWarning)
  onTestFinished(() => void process.off('warning', onWarning))
  await using t = await setup({ logger: false })
  await t.sql.query(`
    create sequence ${t.schema}.failures;
    create function ${t.schema}.fail() returns trigger language plpgsql as $$ begin
      if nextval('${t.schema}.failures') <= 90 then raise serialization_failure; end if;
      return new;
    end $$;
    create trigger fail before insert on ${t.schema}.finished for each row execute function ${t.schema}.fail()`)
  try {
    const [order, mail] = [defineJob('order'), defineJob('mail', { dedup: { key: () => 'all' } })]
    const jobs = await Promise.all(Array.from({ length: 30 }, () => t.mill.enqueue(order)))
    await t.mill
      .worker({ concurrency: 30 })
      .handle(order, (_, run) => run.enqueue(mail))
      .start()
    const ended = await Promise.all(jobs.map(({ id }) => t.mill.jobs.wait(id)))
    expect(new Set(ended.map(({ state }) => state))).toEqual(new Set(['completed']))
    expect(warnings).not.toContain('MaxListenersExceededWarning')
  } finally {
    await t.sql.query(`drop function ${t.schema}.fail cascade; drop sequence ${t.schema}.failures`)
  }
})

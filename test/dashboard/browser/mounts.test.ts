import { defineJob } from 'millrace'
import { dashboard } from 'millrace/dashboard'
import { afterAll, test } from 'vitest'
import { setup } from '../../support/mill.ts'
import { closeServers, SERVERS } from '../servers.ts'
import { useBrowser } from './fixture.ts'
import { assertQueuePauses } from './mounted.ts'

const browser = useBrowser()
afterAll(closeServers)

test.each(Object.entries(SERVERS))('%s serves the dashboard to a browser', async (_name, start) => {
  await using t = await setup()
  await t.mill.enqueue(defineJob('mounted'))
  const origin = await start(dashboard(t.mill, { access: () => 'operate' }))
  const page = await browser.open(`${origin}/admin/jobs?page=queues&id=default`)
  await assertQueuePauses(page)
  await page.close()
})

import { expect, test } from 'vitest'
import { databaseOfFile } from '../../support/file-database.ts'
import { setup } from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import { useBrowser } from './fixture.ts'
import { hasNoBrowser } from './chromium.ts'
import { charge, orders } from './shop.ts'

const { show, onCleanup } = useBrowser()

test.skipIf(hasNoBrowser)(
  'the numbers stay while the database is down, and update when it is back',
  async () => {
    const database = await proxyTo(await databaseOfFile())
    onCleanup(() => database.close())
    const { schema, page } = await show({
      database: database.url,
      fill: (mill) => mill.enqueueMany(charge, orders(2)),
    })
    const due = page.locator('dl.sum dd.v').first()
    await expect.poll(() => due.innerText()).toBe('2')
    database.freeze()
    database.reset()
    await page.getByText(/^Not updated since/).waitFor()
    expect(await due.innerText()).toBe('2')
    // Before the database is back, so that the dashboard cannot cache the old number again.
    await using direct = await setup({ schema })
    await direct.mill.enqueueMany(charge, orders(2))
    database.thaw()
    await page.getByRole('button', { name: 'Try again' }).click()
    // A read may still hang. Then the statistics, the response and the page each back off for up to a minute.
    await expect.poll(() => due.innerText(), { timeout: 300_000 }).toBe('4')
  },
)

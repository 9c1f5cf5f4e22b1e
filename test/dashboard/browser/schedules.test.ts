import { defineJob } from 'millrace'
import { expect, test } from 'vitest'
import { useBrowser } from './fixture.ts'

const { show } = useBrowser()
const digest = defineJob('digest')

test('a schedule beyond the first page is reached by paging, searching and its link', async () => {
  const { page, go } = await show({
    at: '/schedules',
    async fill(mill) {
      for (let user = 100; user < 205; user += 1)
        await mill.schedule(`user/${user}`, { every: '1d', kind: digest })
    },
  })
  const urls: string[] = []
  page.on('request', (request) => urls.push(request.url()))
  const rows = page.getByRole('button', { name: /^user\// })
  const search = async (text: string): Promise<void> => {
    await page.getByLabel('Name or kind').fill(text)
    await page.keyboard.press('Enter')
  }
  await expect.poll(() => rows.count()).toBe(100)
  await page.getByRole('link', { name: 'Next page' }).click()
  await expect.poll(() => rows.count()).toBe(5)
  expect(new URL(page.url()).search).toBe('?page=schedules&hidden=after')

  await search('nobody')
  await page.getByText('No schedules match.').waitFor()
  await search('203')
  await expect.poll(() => rows.allTextContents()).toEqual(['user/203'])
  expect(new URL(page.url()).search).toBe('?page=schedules&hidden=search')
  expect(urls.filter((url) => /nobody|cursor/.test(url))).toEqual([])

  await go('/schedules/user%2F204')
  await page.getByRole('button', { name: 'Run now' }).waitFor()
  expect(await rows.allTextContents()).toEqual(['user/204'])
  await page.getByRole('link', { name: 'All schedules' }).click()
  await expect.poll(() => rows.count()).toBe(100)
})

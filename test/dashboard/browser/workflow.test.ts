import axe from 'axe-core'
import { defineJob, GiveUp } from 'millrace'
import { describe, expect, test } from 'vitest'
import { until } from '../../support/until.ts'
import {
  startFlow,
  carryingWorkflow,
  child,
  endOf,
  fail,
  hookedWorkflow,
  untilSuspended,
  workOnChildren,
} from '../../workflows/flows.ts'
import { useBrowser } from './fixture.ts'
import { findProblems } from './every-page.ts'
import { HOSTILE } from './hostile.ts'

const { show } = useBrowser()

describe('a workflow', () => {
  test('is found from the overview, and gets its signal by keyboard', async () => {
    const at = await show({ at: '/locks' })
    const { page } = at
    const id = await startFlow(at.mill, async (run) => {
      await run.step('charge', () => ({ receipt: 7 }))
      return Promise.race([run.waitFor('go'), run.sleep('deadline', '3d')])
    })
    await untilSuspended(at.sql, id)
    await at.go('/')
    await page.locator('.sum div', { hasText: 'Suspended' }).getByRole('link').click()
    await page.getByRole('checkbox', { name: id }).check()
    await page.getByText('1 job selected').waitFor()
    expect(await page.getByRole('button', { name: 'Reschedule' }).count()).toBe(0)
    await page.getByRole('link', { name: 'flow', exact: true }).click()
    await page.getByText(/^It waits for the signal "go", the sleep "deadline" until/).waitFor()
    expect(await page.getByLabel('Steps').locator('.what').allInnerTexts()).toEqual([
      expect.stringMatching(/^charge took \d/),
      'go waiting for the signal, without a timeout',
      expect.stringMatching(/^deadline sleeping until .*, 3 d from now$/),
    ])
    expect(await page.getByRole('button', { name: /Run now|Reschedule/ }).count()).toBe(0)

    await page.keyboard.press('s')
    await page.getByRole('dialog').waitFor()
    await page.keyboard.press('Tab')
    await page.keyboard.type('[7')
    const send = page.getByRole('button', { name: 'Send', exact: true })
    await expect.poll(() => send.isDisabled()).toBe(true)
    await page.keyboard.type(']')
    await expect.poll(() => send.isDisabled()).toBe(false)
    await page.keyboard.press('Tab')
    await page.keyboard.press('Enter')
    expect(await endOf(at, id)).toEqual([7])
    await page.getByText('still open when the job ended').waitFor()
    await page.getByLabel('Signals').getByText('was read').waitFor()
  })

  test('is retried after a dialog that names the steps, also from a step', async () => {
    const at = await show()
    const { page } = at
    const keys: string[] = []
    const id = await startFlow(at.mill, async (run) => {
      await run.step('charge', (key) => keys.push(key))
      return run
        .step('ship', () => keys.length > 1 || fail(new GiveUp('no van')))
        .catch((error) => run.step('notify', () => 1).then(() => fail(error)))
    })
    await endOf(at, id)
    await at.go(`/jobs/${id}`)
    await page.getByRole('button', { name: 'Retry', exact: true }).click()
    await page.getByText('a workflow has continued after a failure').waitFor()
    await page.getByRole('checkbox', { name: 'Retry anyway' }).check()
    await page.getByLabel('The retry does not undo them').getByText('notify').waitFor()
    await page.getByRole('dialog').getByRole('button', { name: 'Close' }).click()

    await page.getByRole('button', { name: 'Retry from here' }).first().click()
    const repeated = page.getByLabel('These steps run again').getByRole('listitem')
    await expect.poll(() => repeated.allInnerTexts()).toEqual(['charge', 'notify'])
    await page.evaluate(axe.source)
    expect(await findProblems(page)).toEqual([])
    await page.getByRole('button', { name: 'Retry 1 job' }).click()
    await until(() => keys.length === 2)
    expect(await endOf(at, id)).toBe(true)
    expect(new Set(keys).size).toBe(2)
  })

  test('shows its children as a tree, and a child leads back to it', async () => {
    const at = await show()
    const { page } = at
    await workOnChildren(at.mill, (number, run) => {
      if (number === 0)
        return run.callMany(
          child,
          Array.from({ length: 12 }, (_none, index) => index + 1),
          { settled: true },
        )
      return number > 1 || fail(new GiveUp('out of stock'))
    })
    const id = await startFlow(at.mill, (run) => run.call(child, 0, { name: 'pack' }))
    await endOf(at, id)
    await at.go(`/jobs/${id}`)
    await page.getByRole('button', { name: 'Child jobs of child' }).click()
    await expect.poll(() => page.locator('.tree ul ul .child').count()).toBe(10)
    await page.getByRole('link', { name: 'pack', exact: true }).click()
    await page.getByRole('link', { name: '11 completed' }).click()
    await expect.poll(() => page.getByRole('checkbox', { name: 'Select child' }).count()).toBe(11)
    await page.goBack()
    await page.getByRole('link', { name: 'flow', exact: true }).click()
    await page.getByRole('heading', { name: 'flow', exact: true }).waitFor()
  })

  test('has earlier steps and long values on demand, and no actions for a viewer', async () => {
    const at = await show({ access: () => 'view', payloads: 'view' })
    const { page } = at
    const id = await startFlow(at.mill, async (run) => {
      await run.step('first', () => `long ${'x'.repeat(3_000)}`)
      for (let count = 0; count < 60; count += 1) await run.step(`line ${count}`, () => count)
      await run.waitFor('go:2030-99-99T00:00:00Z')
    })
    await untilSuspended(at.sql, id)
    await at.go(`/jobs/${id}`)
    await page.getByText('It waits for the signal "go:2030-99-99T00:00:00Z".').waitFor()
    await page.getByRole('button', { name: 'Show earlier steps' }).click()
    await page.getByText('3.0 kB').click()
    await page.getByText(/^"long x/).waitFor()
    expect(await page.getByLabel('Steps').getByRole('listitem').count()).toBe(62)
    expect(await page.locator('.actions button').count()).toBe(0)
  })

  test('whose hook has run links to it, and is retried only after a confirmation', async () => {
    const { mill, page, go } = await show()
    const id = await hookedWorkflow(mill)
    await go(`/jobs/${id}`)
    await page.getByRole('link', { name: 'refund' }).waitFor()
    await page.getByRole('button', { name: 'Retry', exact: true }).click()
    await page.getByText('a hook may have undone their steps').waitFor()
    expect(await page.locator('.why').textContent()).toContain('Its hook is completed.')
    await page.getByRole('checkbox', { name: 'Retry anyway' }).check()
    await page.getByRole('button', { name: 'Retry 1 job' }).click()
    await until(async () => (await mill.jobs.get(id))?.state === 'pending')
    expect(await mill.jobs.get(id)).toMatchObject({ run: 1, failures: 0 })
  })

  test('with a carry is retried from a step only after a confirmation', async () => {
    const { mill, page, go } = await show()
    const id = await carryingWorkflow(mill)
    await go(`/jobs/${id}`)
    await page.getByRole('button', { name: 'Retry from here' }).click()
    await page.getByText('because they keep their carry').waitFor()
    await page.getByRole('checkbox', { name: 'Retry anyway' }).check()
    await page.getByRole('button', { name: 'Retry 1 job' }).click()
    await until(async () => (await mill.jobs.get(id))?.state === 'pending')
    expect(await mill.jobs.get(id)).toMatchObject({ run: 1, failures: 0 })
  })

  test('whose hook has run blocks the retry of its child, and the dialog names it', async () => {
    const { mill, page, go } = await show()
    const id = await hookedWorkflow(mill, { hasChild: true })
    const [shipping] = (await mill.jobs.list({ parent: id }).page()).items
    await go(`/jobs/${shipping?.id}`)
    await page.getByText('order, dead').waitFor()
    await page.getByRole('button', { name: 'Retry', exact: true }).click()
    await page.getByText(`${shipping?.id}, called by ${id}`).waitFor()
    await page.getByText('Its parent has ended, and does not continue.').waitFor()
    await page.getByRole('checkbox', { name: 'Retry anyway' }).waitFor()
    expect(await mill.jobs.get(shipping?.id ?? '')).toMatchObject({ state: 'dead' })
  })

  test('that caught the failure of its child blocks a retry, and is deleted with that child', async () => {
    const { mill, page, go } = await show()
    await workOnChildren(mill, () => fail(new GiveUp('no stock')))
    const id = await startFlow(mill, (run) => run.call(child, 1).catch(() => 'refunded'))
    await mill.jobs.wait(id)
    const [called] = (await mill.jobs.list({ parent: id }).page()).items
    await go(`/jobs/${called?.id}`)
    await page.getByText('flow, completed').waitFor()
    await page.getByRole('button', { name: 'Retry', exact: true }).click()
    await page.getByText('a workflow has continued after a failure').waitFor()
    await page.getByRole('checkbox', { name: 'Retry anyway' }).waitFor()
    await page.keyboard.press('Escape')

    await go(`/jobs/${id}`)
    await page.getByText('refunded').first().waitFor()
    await page.getByRole('button', { name: 'Delete', exact: true }).click()
    await page.getByText('This leaves up to 1 related job').waitFor()
    await page.getByRole('checkbox', { name: 'Also delete their child jobs' }).check()
    await page.getByText('at any depth (1 job)').waitFor()
    await page.getByRole('button', { name: 'Delete 1 job' }).click()
    await until(async () => (await mill.jobs.get(id)) === null)
    expect((await mill.jobs.list().page()).items).toEqual([])
  })

  test('with hostile names stays text, accessible and within the screen', async () => {
    const { mill, page, go } = await show()
    const id = await startFlow(mill, async (run) => {
      for (const name of HOSTILE) await run.step(name, () => ({ [name]: name }))
      await run.step('fails', () => fail(new GiveUp(HOSTILE.join()))).catch(() => null)
      await Promise.all(
        HOSTILE.flatMap((name, index) => [
          run.call(defineJob(name), undefined, { name: `${index} ${name.slice(0, 190)}` }),
          run.waitFor(`go:${name.slice(0, 190)}`),
        ]),
      )
    })
    await until(async () => (await mill.jobs.explain(id)).reasons[0]?.code === 'not-due')
    await go(`/jobs/${id}`)
    await page.getByRole('heading', { name: 'Child jobs' }).waitFor()
    await page.evaluate(axe.source)
    expect(await findProblems(page)).toEqual([])
    await page.setViewportSize({ width: 375, height: 800 })
    await page.emulateMedia({ colorScheme: 'dark' })
    expect(await findProblems(page)).toEqual([])
    await page.getByRole('button', { name: 'Send a signal' }).click()
    await page.getByRole('dialog').waitFor()
    expect(await findProblems(page)).toEqual([])
  })
})

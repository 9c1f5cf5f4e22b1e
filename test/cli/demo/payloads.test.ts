// @module-tag slow
import { expect, test } from 'vitest'
import { MissingPayloadsError, readDeliveries } from '../../../src/cli/demo/payloads.ts'

test('the package holds 329 webhooks of 58 events, each with a unique id', () => {
  const deliveries = readDeliveries()
  expect(deliveries).toHaveLength(329)
  expect(new Set(deliveries.map(({ event }) => event)).size).toBe(58)
  expect(new Set(deliveries.map(({ id }) => id)).size).toBe(329)
  expect(readDeliveries()).toEqual(deliveries)
})

test('without the package of webhooks the error says how to install it', () => {
  expect(readNowhere).toThrow(MissingPayloadsError)
  expect(readNowhere).toThrow('Run: npm install --no-save @octokit/webhooks-examples@7')
})

test('the package of webhooks is also found in the project where the command runs', () => {
  expect(readDeliveries(['/nowhere/package.json', import.meta.url])).toHaveLength(329)
})

function readNowhere() {
  return readDeliveries(['/nowhere/package.json'])
}

// An order of 2 kB with a schema, and an invoice as its result.
import { z } from 'zod'

const LINES = 20

const line = z.object({
  sku: z.string(),
  title: z.string(),
  quantity: z.number().int(),
  price: z.number(),
  currency: z.enum(['EUR', 'USD']),
  tax: z.number(),
})
const input = z.object({ number: z.number(), email: z.email(), lines: z.array(line) })
const result = z.object({ total: z.number(), invoice: z.string() })

// Random, so that the server cannot compress it away.
const word = () => Math.random().toString(36).slice(2)

/** @type {import('./job-shapes.mjs').JobShape} */
export const REALISTIC = {
  schemas: { input, result },
  dataOf: (number) => ({
    number,
    email: `user${number}@example.org`,
    lines: Array.from({ length: LINES }, (_, index) => ({
      sku: word(),
      title: `item ${word()}`,
      quantity: index % 7,
      price: index * 13,
      currency: 'EUR',
      tax: 19,
    })),
  }),
  parse: (data) => input.parse(data),
  resultOf: ({ number, lines }) => ({
    total: lines.reduce((sum, { price }) => sum + price, 0),
    invoice: `invoice-${number}`,
  }),
}

import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { z } from 'zod'
import { Refusal } from './answer.ts'
import type { Tool } from './answer.ts'

const DAY_MS = 86_400_000
const Order = z.object({ order: z.number().int() })

export const refund: Tool<z.infer<typeof Order>> = {
  description: 'Refunds an order.',
  inputSchema: Order,
  // This stands in for a payment provider, which ignores a repeated key.
  async call({ order }, { idempotencyKey }) {
    if (order === 0) throw new Refusal('Order 0 does not exist')
    const receipt = `data/refunds/${encodeURIComponent(idempotencyKey)}`
    if (!existsSync(receipt)) {
      mkdirSync('data/refunds', { recursive: true })
      writeFileSync(receipt, `${order}\n`)
      console.log(`Refunded order ${order}.`)
    }
    return { refunded: order }
  },
}

export const track: Tool<z.infer<typeof Order>> = {
  description: 'Returns when an order arrives.',
  inputSchema: Order,
  call: async () => ({ arrives: new Date(Date.now() + DAY_MS) }),
}

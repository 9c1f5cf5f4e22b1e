// What the processes of the storm do for the ledger.
export { createAccountHandlers, sendDeposit } from './accounts.ts'
export { createOrderHandlers } from './order-workflow.ts'

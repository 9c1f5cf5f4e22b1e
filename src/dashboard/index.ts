/**
 * A web UI for operators, and its JSON API, to mount in your application. Start with `dashboard`.
 *
 * @packageDocumentation
 */

export { dashboard } from './dashboard.ts'
export type { ContextArgs, Dashboard } from './dashboard.ts'
export type { Access, AccessCheck } from './access.ts'
export type { DashboardOptions, FleetDashboardOptions } from './options.ts'
export type { NodeOptions, NodeRequest } from './node-adapter.ts'
export { hideSecrets } from './secrets/hide-secrets.ts'
export type { Redact, RedactAbout } from './secrets/redactor.ts'

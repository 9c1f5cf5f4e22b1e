import { unreachableNode } from '../../database/citus/node-connections.ts'
import { checkPlacement } from '../../database/citus/placement.ts'
import type { Layout } from '../../database/citus/distributed/layout.ts'
import { runnerOn } from '../../database/connections/runner.ts'
import type { Queryable } from '../../database/database.ts'
import { clusterResult, clusterSession, DOCTOR_SESSION } from './check.ts'
import type { CheckContext, CheckResult, CheckTarget } from './check.ts'

/** The node that has the rows of a distributed namespace. The caller closes its engine. */
export interface HolderTarget extends CheckTarget {
  readonly layout: Layout
  unreachable(error: Error): CheckResult
  /** Runs on the coordinator. */
  checkNodes(context: CheckContext): Promise<CheckResult>
}

export async function locateHolder({
  server,
  session,
  executor,
}: CheckContext): Promise<CheckResult & { readonly holder?: HolderTarget }> {
  if (!server.has_citus) return {}
  const { namespace } = executor
  const { layout } = await checkPlacement(session, namespace, { version: 0 })
  if (layout === undefined) return {}
  const citus = await import('../../database/citus/distributed/inspect-nodes.ts')
  const node = await citus.readHolder(session, namespace, layout)
  const warnings = await citus.checkOwner(session, namespace, layout)
  const scope = { ...executor, namespace: citus.onShards(namespace, layout) }
  const holder: HolderTarget = {
    layout,
    node: node.name,
    executor: {
      ...executor,
      engine: citus.engineOf(executor.engine, node),
      barrier: { ...executor.barrier, delays: citus.readDelays },
    },
    async runnerOn(own) {
      const query: Queryable['query'] = (each) =>
        own.transaction((tx) => tx.execute(citus.SHOW_SHARDS).then(() => tx.query(each)))
      return runnerOn({ query }, 'borrowed', scope)
    },
    unreachable: ({ message }) =>
      clusterResult({
        warnings: [
          unreachableNode(
            namespace.schema,
            `its jobs are on ${node.name}, which cannot be used: ${message}`,
          ),
        ],
      }),
    checkNodes: async (context) =>
      clusterResult(
        await citus.checkNodes(clusterSession(context), executor, {
          ...DOCTOR_SESSION,
          moveMs: context.limits.moveMs,
        }),
      ),
  }
  const passed = [`the namespace is distributed, and ${node.name} holds it`]
  return { holder, ...clusterResult({ warnings, passed }) }
}

import { benchCompare } from './compare/compare.ts'
import { COMPARE_USAGE, parseCompareOptions } from './compare/options.ts'
import { benchFleet, FLEET_USAGE } from './fleet.ts'
import { LIMITS_USAGE, limitsOptions } from './limits/options.ts'
import { PRODUCTION_USAGE, productionOptions } from './production/options.ts'
import { benchProduction } from './production/production.ts'
import { benchStreams, STREAMS_USAGE } from './streams.ts'
import { WORKFLOWS_USAGE, workflowOptions } from './workflows/options.ts'
import { benchWorkflows } from './workflows/workflows.ts'

// `npm run bench`. Each benchmark starts its own PostgreSQL, durable as in production. The default is `limit`.
const argv = process.argv.slice(2)
const [command, ...args] = argv[0]?.startsWith('-') === false ? argv : ['limit', ...argv]
const usages =
  command === 'production'
    ? [PRODUCTION_USAGE]
    : command === 'limits'
      ? [LIMITS_USAGE]
      : [COMPARE_USAGE, WORKFLOWS_USAGE, STREAMS_USAGE, PRODUCTION_USAGE, LIMITS_USAGE, FLEET_USAGE]

if (args.includes('--help')) process.stdout.write(usages.join('\n'))
else if (command === 'production') await benchProduction(productionOptions(args))
else if (command === 'limits') await benchProduction(limitsOptions(args))
else if (command === 'workflows') await benchWorkflows(workflowOptions(args))
else if (command === 'fleet') await benchFleet(args)
else if (command === 'streams') await benchStreams(args)
else if (command === 'peers' || command === 'limit')
  await benchCompare(parseCompareOptions(command, args))
else
  throw new RangeError(
    `unknown benchmark "${command}": expected fleet, limit, limits, peers, production, workflows or streams`,
  )

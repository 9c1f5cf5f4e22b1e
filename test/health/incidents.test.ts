import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { metrics } from 'millrace/metrics'
import { boardOf } from '../dashboard/board.ts'
import { millrace } from '../support/command-line.ts'
import { hasPromtool, promtool } from '../support/promtool.ts'
import { INCIDENTS } from './incidents.ts'
import { untilRules, openScene } from './scene.ts'

const ALERTS = fileURLToPath(new URL('../../docs/alerts/millrace.yaml', import.meta.url))

test.for(Object.entries(INCIDENTS))(
  '%s is one finding in attention, doctor, the dashboard and Prometheus, its commands work, and it clears',
  { tags: ['slow'] },
  async ([rule, { minutes, cause, cure, shows, alert, page }]) => {
    await using scene = await openScene(minutes)
    const { mill, url } = scene
    await cause(scene)

    await untilRules(scene, rule)
    const { findings } = await mill.health.diagnose()
    expect(findings.flatMap((each) => each.rule ?? [])).toEqual([rule])
    expect((await boardOf(mill).get('api/overview')).json).toMatchObject({
      attention: [{ rule, page: { name: page } }],
    })
    if (hasPromtool) expectOnlyAlert(`Millrace${alert}`, await metrics(mill).text())

    const env = { DATABASE_URL: url }
    const { out } = await millrace(['stats', '--attention', '--schema', mill.schema], { env })
    const outputs = []
    for (const args of commandsIn(out)) {
      const result = await millrace(args, { env })
      expect(result.code, `${args.join(' ')}: ${result.err}`).toBe(0)
      outputs.push(result.out)
    }
    expect(outputs[0]).toContain(shows)

    await cure?.(scene)
    mill.advance('5m')
    await untilRules(scene)
  },
)

/** The commands without a placeholder, split as a shell does. */
function commandsIn(text: string): readonly (readonly string[])[] {
  return [...text.matchAll(/npx --no-install millrace ([^<\n]*)$/gm)].map(([, args]) =>
    execFileSync('sh', ['-c', `printf '%s\\n' ${args}`], { encoding: 'utf8' })
      .trimEnd()
      .split('\n'),
  )
}

/** Evaluates the rules as if Prometheus had scraped these metrics for 20 minutes. */
function expectOnlyAlert(name: string, scraped: string): void {
  const series = [...scraped.matchAll(/^(\w.*) (\S+)$/gm)].map(([, each, value]) => ({
    series: each,
    values: `${value}x20`,
  }))
  const check = {
    expr: 'group by (alertname) (ALERTS{alertstate="firing"})',
    eval_time: '20m',
    exp_samples: [{ labels: `{alertname="${name}"}`, value: 1 }],
  }
  const tests = [{ interval: '1m', input_series: series, promql_expr_test: [check] }]
  const folder = mkdtempSync(join(tmpdir(), 'millrace-alerts-'))
  try {
    const path = join(folder, 'test.json')
    writeFileSync(path, JSON.stringify({ rule_files: [ALERTS], tests }))
    expect(promtool(['test', 'rules', path])).toMatch(/SUCCESS\s*$/)
  } finally {
    rmSync(folder, { recursive: true })
  }
}

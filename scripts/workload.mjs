// Prints the CPU seconds that a fixed workload takes on this machine. That is one **unit**, in which
// CI reports its steps and docs/contributing/ci.md states the budgets. Changing the workload changes them all.
const ROUNDS = 5
const ROWS = 600_000

const seconds = []
for (let round = 0; round < ROUNDS; round += 1) {
  const before = process.cpuUsage()
  const rows = new Map()
  for (let id = 0; id < ROWS; id += 1) {
    const text = await Promise.resolve(JSON.stringify({ id, kind: `kind-${id % 7}`, input: [id] }))
    rows.set(id % 1_000, JSON.parse(text))
  }
  const { user, system } = process.cpuUsage(before)
  seconds.push((user + system) / 1e6)
}
// Other load only makes a round slower.
process.stdout.write(`${Math.min(...seconds).toFixed(3)}\n`)

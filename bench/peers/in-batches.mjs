/** Writes an array in batches. The next one is sent while the last one is written. */
export async function inBatches(list, size, send) {
  let last = Promise.resolve()
  for (let start = 0; start < list.length; start += size) {
    const sent = send(list.slice(start, start + size))
    await last
    last = sent
  }
  await last
}

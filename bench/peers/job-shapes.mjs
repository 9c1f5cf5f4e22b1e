/**
 * What the jobs of a measurement look like, for all contenders.
 *
 * @typedef {object} JobShape
 * @property {(number: number) => object} dataOf
 * @property {{ input: object, result: object }} [schemas] For a system that checks inputs and results itself.
 * @property {(data: object) => object} parse For the handlers of the others.
 * @property {(data: object) => object | undefined} resultOf
 * @property {(data: object) => string} [keyOf] Its dedup key, which no other job has.
 */

/** @type {JobShape} */
const EMPTY = {
  dataOf: (number) => ({ number, at: 0 }),
  parse: (data) => data,
  resultOf: () => undefined,
}

/** @returns {Promise<JobShape>} */
export async function loadShape(name) {
  // Only this shape loads zod, which would add to the memory of the others.
  if (name === 'realistic') return (await import('./realistic-job.mjs')).REALISTIC
  return name === 'keyed' ? { ...EMPTY, keyOf: ({ number }) => `key-${number}` } : EMPTY
}

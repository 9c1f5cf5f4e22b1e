/**
 * The mean of the first values, then a moving average. The numbers are fields and not variables of
 * a closure, because V8 allocates a new object each time such a variable changes.
 */
export class Average {
  value = 0
  count = 0
  readonly #windowSize: number

  constructor(windowSize: number) {
    this.#windowSize = windowSize
  }

  add(next: number): void {
    this.count += 1
    this.value += (next - this.value) / Math.min(this.count, this.#windowSize)
  }
}

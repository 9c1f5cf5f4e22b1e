type Callback<In, Out> = ((value: In) => Out | PromiseLike<Out>) | null | undefined

interface Subscription {
  /** Both callbacks, if it has both, as that of a `Promise.race` has. */
  readonly callbacks: readonly object[]
  readonly derived: Promise<unknown>
}

// `Promise.race` passes the same callbacks to all of its promises, `any` the same first one, and `all`
// the same second one.
const calledCallbacks = new WeakSet<object>()

/**
 * What the workflow methods return. It knows whether the handler can still be waiting for it.
 *
 * The loser of a `Promise.race` stays open. If it suspended the run, the handler would be abandoned in the
 * middle of later code that takes a while, and for a signal that may never come.
 *
 * The language defines what a promise sees of its uses (PromiseResolve in ECMA-262): `await` and
 * `Promise.race` both read its `constructor`. If that is `Promise`, the race then calls `then` with its own
 * callbacks, and `await` calls nothing.
 *
 * Three examples, with `p = run.waitFor('go')`:
 *
 * - `await p` reads `constructor`, so `#uses` is 1, and there is no subscription. `p` is awaited, and
 *   the run may be suspended for it.
 * - `q = p.then(fn)` adds a subscription without `callbacks`. `#uses` stays 0, because `#derive` hides
 *   the read of `constructor`. `p` is awaited as long as `q` is: while `q` is unused, since `fn` may
 *   continue the handler, and then according to the uses of `q`.
 * - `Promise.race([p, other])` sets `#uses` to 1, and subscribes to both with the same two anonymous
 *   callbacks. If `other`, also an `OutcomePromise`, wins, one of them enters `calledCallbacks`. The only
 *   use of `p` is now a decided race, so `p` has lost. A later `await p` is a second use, and makes it
 *   awaited again.
 */
export class OutcomePromise<T> extends Promise<T> {
  /** Called when the handler uses this promise, or one that is derived from it. If it throws, so does the use. */
  onAwaited: (() => void) | undefined
  /** Called when this promise, or one that is derived from it, reports to a `Promise.race` or a similar function. */
  onReported: (() => void) | undefined
  readonly #subscriptions: Subscription[] = []
  // How often it was passed to `await`, or to a race.
  #uses = 0
  #isDerived = false
  #isDeriving = false

  static {
    Reflect.defineProperty(this.prototype, 'constructor', {
      get(this: object) {
        if (!(#uses in this) || this.#isDeriving) return OutcomePromise
        this.onAwaited?.()
        this.#uses += 1
        return Promise
      },
    })
  }

  /** False if it was not used yet, or only in races that are decided. */
  get isAwaited(): boolean {
    const all = this.#subscriptions
    const undecided = all.filter(
      ({ callbacks }) => !callbacks.some((each) => calledCallbacks.has(each)),
    )
    // The callback before a derived promise may continue the handler.
    if (all.length === 0 && this.#isDerived) return true
    if (this.#uses > all.length - undecided.length) return true
    return undecided.some(
      ({ derived }) => !(derived instanceof OutcomePromise) || derived.isAwaited,
    )
  }

  get isUsed(): boolean {
    return this.#uses > 0 || this.hasCallbacks
  }

  /** False if it was only passed to `await`, if at all. */
  get hasCallbacks(): boolean {
    return this.#subscriptions.length > 0
  }

  /** Whether it was passed to `Promise.race` or a similar function. */
  get isCombined(): boolean {
    return this.#subscriptions.some(({ callbacks }) => callbacks.length === 2)
  }

  /** Whether it was used, but only in races that are decided. */
  get hasLost(): boolean {
    return this.isUsed && !this.isAwaited
  }

  /** Whether nothing would happen if it settled: it is not awaited, and has no callback of the handler. */
  get isIgnored(): boolean {
    return this.#subscriptions.every(({ callbacks }) => callbacks.length === 2) && !this.isAwaited
  }

  // oxlint-disable-next-line unicorn/no-thenable -- it is a promise
  override then<A = T, B = never>(
    onValue?: Callback<T, A>,
    onError?: Callback<unknown, B>,
  ): Promise<A | B> {
    this.onAwaited?.()
    const hasBoth = typeof onValue === 'function' && typeof onError === 'function'
    const derived = this.#derive(() =>
      hasBoth
        ? super.then(this.#track(onValue), this.#track(onError))
        : super.then(onValue, onError),
    )
    // A function with a name is the application's own, and says nothing about a race.
    const callbacks = hasBoth ? [onValue, onError].filter(({ name }) => name === '') : []
    this.#subscriptions.push({ callbacks, derived })
    if (derived instanceof OutcomePromise) {
      derived.onAwaited = this.onAwaited
      derived.onReported = this.onReported
      derived.#isDerived = true
    }
    return derived
  }

  /** Keeps the process alive if this rejects and the handler has not awaited it. */
  ignoreRejection(): void {
    void this.#derive(() => super.then(undefined, () => undefined))
  }

  override finally(onEnd?: (() => void) | null): Promise<T> {
    return this.#derive(() => super.finally(onEnd))
  }

  #track<In, Out>(callback: (value: In) => Out): (value: In) => Out {
    return (value) => {
      calledCallbacks.add(callback)
      this.onReported?.()
      return callback(value)
    }
  }

  /** `then` and `finally` read `constructor` too, to create their promise. */
  #derive<R>(create: () => R): R {
    this.#isDeriving = true
    try {
      return create()
    } finally {
      this.#isDeriving = false
    }
  }
}

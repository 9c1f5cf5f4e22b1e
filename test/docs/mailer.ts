interface Mailer {
  send(mail: { orderId: string }, options: { idempotencyKey: string }): Promise<{ error: unknown }>
}

/** Wraps a service in an SDK that never throws, and returns `{ error }` instead. */
export function mailerOf(service: (orderId: string, key: string) => Promise<unknown>): Mailer {
  return {
    send: ({ orderId }, { idempotencyKey }) =>
      service(orderId, idempotencyKey).then(
        () => ({ error: null }),
        (error: unknown) => ({ error: { message: String(error) } }),
      ),
  }
}

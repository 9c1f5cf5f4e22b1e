/** Crockford's base 32: no I, L, O, U. */
export const BASE32_DIGITS = '0123456789ABCDEFGHJKMNPQRSTVWXYZ'

/** The 128 bits of an id as two big-endian halves. Jitter is computed from them. */
export function halvesOf(id: string): { readonly hi: bigint; readonly lo: bigint } {
  let bits = 0n
  for (const digit of id) bits = (bits << 5n) | BigInt(BASE32_DIGITS.indexOf(digit))
  return { hi: bits >> 64n, lo: BigInt.asUintN(64, bits) }
}

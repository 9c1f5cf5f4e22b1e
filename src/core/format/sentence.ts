export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}

/** Capitalizes a message and ends it with a full stop. */
export function sentence(text: string): string {
  const whole = capitalized(text.trim())
  return /[.!?…]$/.test(whole) ? whole : `${whole}.`
}

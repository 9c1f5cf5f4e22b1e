// The function of an option may leave it out for most inputs. So after this many calls, only one
// in this many jobs is checked.
const SAMPLE_SIZE = 100

type InputTest = (input: unknown) => boolean

/** Limits a test that calls a function of a kind. It is false for the inputs that it skips. */
export function sampled(test: InputTest): InputTest {
  let count = 0
  return (input) => {
    count += 1
    if (count > SAMPLE_SIZE && count % SAMPLE_SIZE !== 0) return false
    try {
      return test(input)
    } catch {
      // The function may work only in the producer. That must not fail the run.
      return false
    }
  }
}

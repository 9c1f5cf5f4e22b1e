# How .ci/run runs, measures and reports its steps. Results are files, because some steps run in the background.
logs=$(mktemp -d)
trap 'rm -rf "$logs"' EXIT
touch "$logs/.failed"

# Runs a command as the step $1. Its CPU time includes the servers and other processes that it starts.
step() {
  local name=$1 result=passed TIMEFORMAT='%0R %0U %0S' seconds user system
  shift
  printf '\n== %s: %s\n' "$name" "$*"
  # In a subshell, or `time` would add the background steps that end meanwhile.
  (time "$@" > >(tee "$logs/$name") 2>&1) 2>"$logs/$name.time" || result=FAILED
  read -r seconds user system < <(tail -n 1 "$logs/$name.time")
  printf '== %s: %s in %s s, %s CPU s\n' "$name" "$result" "$seconds" "$((user + system))"
  echo "$name $seconds $((user + system))" >>"$logs/.times"
  [ "$result" = passed ] || echo "$name" >>"$logs/.failed"
  [ "$result" = passed ]
}

# Runs a function at the lowest priority, so that it uses only idle cores. `finish` prints its output.
in_background() {
  (
    renice -n 19 -p "$BASHPID" >/dev/null
    "$1"
  ) >"$logs/.background-$1" 2>&1 &
  background+=("$!")
}

finish() {
  local name failed
  if [ -n "${background[*]:-}" ]; then
    wait "${background[@]}"
    cat "$logs"/.background-*
  fi
  mapfile -t failed <"$logs/.failed"
  # The test reports lack unhandled errors and the other steps, and often only the end of a log is kept.
  for name in "${failed[@]}"; do
    printf '\n== %s ended with:\n' "$name"
    tail -n 50 "$logs/$name"
  done
  print_times
  if [ -n "${incomplete:-}" ]; then printf 'incomplete, because of the time limit: %s\n' "$incomplete"; fi
  if [ ${#failed[@]} -gt 0 ]; then printf 'failed steps: %s\n' "${failed[*]}"; fi
  node scripts/count-tests.mjs build/test-results "${#failed[@]}"
  exit
}

print_times() {
  awk -v total="$SECONDS" -v cores="$(getconf _NPROCESSORS_ONLN)" '
    function row(name, seconds, cpu) { printf "%-14s %8d %8d\n", name, seconds, cpu }
    BEGIN { printf "\n%-14s %8s %8s\n", "step", "seconds", "CPU s" }
    { row($1, $2, $3); sum += $3 }
    END {
      row("total", total, sum)
      printf "The steps used %d %% of %d cores.\n\n", 100 * sum / (total * cores + 1), cores
    }' "$logs/.times"
}

# The programs that .ci/run needs beside Node and npm.
# Outside the checkout, which the server's account may be unable to read.
fast_postgres=${TMPDIR:-/tmp}/millrace-conda-postgres-18-$UID
export PATH="$PATH:/usr/sbin:$PWD/build/promtool/usr/bin"
# The same engine as the full browser, for a third less CPU time.
export CHROMIUM=${CHROMIUM:-/usr/bin/chromium-headless-shell}
export NODE_COMPILE_CACHE=$PWD/build/compile-cache

install_programs() {
  install_packages && install_promtool && npm ci --prefix test/matrix --no-audit --no-fund || return
  install_fast_postgres || echo 'PostgreSQL from conda-forge is unavailable, so all tests use the one from npm.'
}

install_packages() {
  local name missing=()
  for name in pgbouncer redis-server chromium-headless-shell openssl; do
    command -v "$name" >/dev/null || missing+=("$name")
  done
  # For pg_dump and pg_basebackup.
  compgen -G '/usr/lib/postgresql/*/bin/postgres' >/dev/null || missing+=(postgresql)
  [ ${#missing[@]} -gt 0 ] || return 0
  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq "${missing[@]}" >/dev/null
}

# Only unpacked, because installing the package would start a Prometheus server.
install_promtool() {
  command -v promtool >/dev/null && return
  mkdir -p build/promtool
  (
    cd build/promtool && apt-get update -qq && { apt-get download promtool || apt-get download prometheus; } &&
      dpkg-deb -x ./*.deb .
  ) >/dev/null 2>&1
  promtool --version
}

# It is optimised for speed, and the one from npm for size.
install_fast_postgres() {
  [ -f "$fast_postgres/installed" ] && return
  micromamba create -y -q -p "$fast_postgres" -c conda-forge postgresql=18 && touch "$fast_postgres/installed"
}

use_fast_postgres() {
  if [ -f "$fast_postgres/installed" ]; then export MILLRACE_TEST_NATIVE=$fast_postgres; fi
}

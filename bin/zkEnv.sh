# Sourced by the other scripts, which first set ZOOBINDIR to their own directory.
# Finds the configuration directory, reads the environment files in it, and finds the program.
# Plain POSIX shell, and few processes: this runs before every start of a server.

# A user's script may source this file too.
if [ -z "${ZOOBINDIR:-}" ]; then
  : "${BASH_SOURCE:?only bash can find zkEnv.sh by itself, so set ZOOBINDIR to its directory}"
  ZOOBINDIR=$(dirname -- "$(readlink -f -- "$BASH_SOURCE")")
fi
# Node removes `..` from a path before it follows links, so it would look beside a link to this directory.
[ ! -h "${ZOOBINDIR%/}" ] || ZOOBINDIR=$(CDPATH= cd -P -- "$ZOOBINDIR" && pwd)

# As with Apache's scripts, the arguments of each script may begin with `--config DIRECTORY`.
if [ $# -gt 1 ] && [ "$1" = --config ]; then
  ZOOCFGDIR=$2
  shift 2
fi

if [ -z "${ZOOCFGDIR:-}" ]; then
  ZOOCFGDIR=$ZOOBINDIR/../conf
  [ -d "$ZOOCFGDIR" ] || ZOOCFGDIR=$ZOOBINDIR/../etc/zookeeper
fi

# Apache's scripts run in bash, so existing environment files may use `+=`, `[[ ]]` and arrays. Switch to bash to read them.
# Only a launcher in this directory is re-executed, not a user's script that sources this file.
if [ -z "${BASH_VERSION:-}" ] && { [ -f "$ZOOCFGDIR/zookeeper-env.sh" ] || [ -f "$ZOOCFGDIR/java.env" ]; } &&
  [ -n "${script:-}" ] && [ "$script" -ef "$ZOOBINDIR/${script##*/}" ] && command -v bash > /dev/null; then
  export ZOOCFGDIR
  exec bash "$script" "$@"
fi

# The program is beside this directory in the archive, and in dist in a checkout or the npm package.
tskeeper_find_program() {
  TSKEEPER_MAIN=$ZOOBINDIR/../bundle/main.js
  [ -f "$TSKEEPER_MAIN" ] || TSKEEPER_MAIN=$ZOOBINDIR/../dist/bundle/main.js
  if [ ! -f "$TSKEEPER_MAIN" ]; then
    echo "$TSKEEPER_MAIN is missing: run npm ci first" >&2
    exit 1
  fi
  if ! command -v node > /dev/null; then
    echo "There is no node on the PATH${1:-}: install Node.js 26 or newer" >&2
    exit 1
  fi
}

# Export all variables that these files set, even without `export`. The packages install them empty and unreadable for others.
for tskeeper_file in "$ZOOCFGDIR/zookeeper-env.sh" "$ZOOCFGDIR/java.env"; do
  [ -f "$tskeeper_file" ] && [ -s "$tskeeper_file" ] || continue
  # A shell misreads CR, the zero bytes of UTF-16, and a byte-order mark. The program converts such a file.
  if [ -r "$tskeeper_file" ] && LC_ALL=C tr '\000' '\r' < "$tskeeper_file" |
    LC_ALL=C grep -e "$(printf '\r')" -e "$(printf '\357\273\277')" > /dev/null; then
    tskeeper_find_program " to convert $tskeeper_file to UTF-8 with LF"
    tskeeper_text=$(node "$TSKEEPER_MAIN" print-text "$tskeeper_file") || exit 2
    # The shell's own message has the line, but cannot name the file.
    if ! printf '%s\n' "$tskeeper_text" | "${BASH:-sh}" -n; then
      echo "$tskeeper_file has a syntax error" >&2
      exit 2
    fi
    set -a
    . /dev/stdin <<END
$tskeeper_text
END
    unset tskeeper_text
  else
    set -a
    . "$tskeeper_file"
  fi
  set +a
  # Commands that copy a server's flags must know whose these are.
  export JVMFLAGS_SOURCE="$ZOOCFGDIR"
done

ZOO_LOG_DIR=${ZOO_LOG_DIR:-$ZOOBINDIR/../logs}
export ZOOBINDIR ZOOCFGDIR ZOO_LOG_DIR

# The name of the machine and the user are parts of file names; not every shell and service manager sets them.
if [ -z "${HOSTNAME:-}" ] && [ -r /proc/sys/kernel/hostname ]; then
  read -r HOSTNAME < /proc/sys/kernel/hostname
fi
[ -z "${HOSTNAME:-}" ] || export HOSTNAME

tskeeper_find_program

# A hung file access or DNS lookup blocks a thread of Node's pool. With the default of four, the transaction log could starve.
export UV_THREADPOOL_SIZE="${UV_THREADPOOL_SIZE:-8}"

# NODE_FLAGS are space-separated options for Node. ZK_SERVER_HEAP is the largest heap in MB.
TSKEEPER_SERVER_FLAGS="${NODE_FLAGS:-} ${ZK_SERVER_HEAP:+--max-old-space-size=$ZK_SERVER_HEAP}"

#!/bin/sh
# The container's entry point. It generates zoo.cfg and myid from the environment, and then runs the command.
# docs/operating/containers.md lists the variables. Plain POSIX shell.
set -eu

# The kernel drops a signal for process 1 unless that has a handler.
trap 'exit 0' TERM INT

ZOO_CONF_DIR=${ZOO_CONF_DIR:-/conf}
ZOO_DATA_DIR=${ZOO_DATA_DIR:-/data}
ZOO_DATA_LOG_DIR=${ZOO_DATA_LOG_DIR:-/datalog}
ZOO_LOG_DIR=${ZOO_LOG_DIR:-/logs}
# The launchers look here.
ZOOCFGDIR=$ZOO_CONF_DIR
export ZOO_CONF_DIR ZOO_DATA_DIR ZOO_DATA_LOG_DIR ZOO_LOG_DIR ZOOCFGDIR

# The start scripts of other images call this script themselves, and the command may set variables before.
case " $*" in
  */opt/bitnami/scripts/zookeeper/run.sh* | */etc/confluent/docker/run*) exec "$@" ;;
  # A user's own script may have this name.
  *\ /run.sh*) if cmp -s /run.sh /opt/bitnami/scripts/zookeeper/run.sh; then exec "$@"; fi ;;
esac

# The program of a checkout, of an archive, or of the image.
here=$(dirname -- "$0")
for program in "$here/../dist/bundle/main.js" "$here/../bundle/main.js" /opt/tskeeper/bundle/main.js; do
  [ ! -f "$program" ] || break
done
if [ ! -f "$program" ]; then
  echo "The program is missing, so no configuration is written: run npm ci first" >&2
  exec "$@"
fi

case "$*" in
  *zkServer.sh* | *tskeeper\ serve*) mode= ;;
  *) mode=--no-server ;;
esac
if [ "${1:-}" = zkServer.sh ] && [ "$(id -u)" = 0 ]; then mode=--leave-root; fi
data_dir='' log_dir='' next_user=''
# The output sets the three variables above and the command's environment. NODE_OPTIONS is cleared: a preloaded module could print.
answer=$(NODE_OPTIONS='' node "$program" container $mode)
eval "$answer"

case $next_user in
  1000)
    # When started as root, give the directories to the image's user and continue as that user.
    mkdir -p "$ZOO_CONF_DIR" "$data_dir" "$log_dir" "$ZOO_LOG_DIR"
    # This can take long, and only `wait` lets a signal interrupt it.
    chown -R 1000:1000 "$data_dir" "$log_dir" "$ZOO_LOG_DIR" &
    wait $!
    # Do not change the owner of a configuration that the user has mounted.
    [ -f "$ZOO_CONF_DIR/zoo.cfg" ] || chown 1000:1000 "$ZOO_CONF_DIR"
    exec setpriv --reuid=1000 --regid=1000 --clear-groups "$0" "$@"
    ;;
  1001)
    # The data belongs to Bitnami's user. docker/lay-out.sh explains how to switch to that user without root.
    if as-1001 --reuid=1001 true 2> /dev/null; then exec as-1001 --reuid=1001 "$0" "$@"; fi
    echo "$data_dir belongs to user 1001, and this container may not change its user. Start it with --user 1001." >&2
    exit 1
    ;;
esac

case "$$ $*" in
  1\ *start-foreground* | 1\ tskeeper\ serve\ *) ;;
  *) exec "$@" ;;
esac

# As process 1 the server would lose the signals that arrive while Node starts. So this script stays and passes them on. The
# server has its own session, or it would get a terminal's Ctrl-C twice.
server='' is_stopped=''
trap 'is_stopped=yes; [ -z "$server" ] || kill -TERM "$server" 2> /dev/null || true' TERM INT
# Forwards a signal (name, number) only if the server has a handler for it, because it would otherwise kill the server.
pass_on() {
  caught=$(sed -n 's/^SigCgt:.*\(....\)$/\1/p' "/proc/$server/status" 2> /dev/null) || return 0
  [ $((0x${caught:-0} >> ($2 - 1) & 1)) = 0 ] || kill "-$1" "$server" 2> /dev/null || true
}
trap 'pass_on USR1 10' USR1
trap 'pass_on USR2 12' USR2
setsid "$@" &
server=$!
[ -z "$is_stopped" ] || kill -TERM "$server"
while :; do
  code=0
  wait "$server" || code=$?
  # A signal interrupts the wait, too.
  kill -0 "$server" 2> /dev/null || break
done
exit "$code"

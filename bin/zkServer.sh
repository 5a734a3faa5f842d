#!/bin/sh
# Controls a server: zkServer.sh [--config <conf-dir>] {start|start-foreground|stop|version|restart|status|print-cmd} [config]

# Find this script's directory, following symbolic links.
case $0 in
  */*) script=$0 ;;
  *) script=./$0 ;;
esac
while [ -h "$script" ]; do
  target=$(readlink "$script")
  case $target in
    /*) script=$target ;;
    *) script=${script%/*}/$target ;;
  esac
done
ZOOBINDIR=$(CDPATH= cd -- "${script%/*}" && pwd)

. "$ZOOBINDIR/zkEnv.sh"

# Node loads the CA certificates of this file at each start, which takes 0.1 s and 2 MB. A server reads them itself if its configuration
# names no other CAs. `status` is a client, so it lets Node load them.
if [ -n "${NODE_EXTRA_CA_CERTS:-}" ] && [ "${1:-}" != status ]; then
  export TSKEEPER_EXTRA_CA_CERTS="$NODE_EXTRA_CA_CERTS"
  unset NODE_EXTRA_CA_CERTS
fi

# Use exec unless ZOO_NOEXEC is set, so that a foreground server keeps this process id and receives its signals.
if [ -n "${ZOO_NOEXEC:-}" ]; then
  node $TSKEEPER_SERVER_FLAGS "$TSKEEPER_MAIN" zkServer "$0" "$@"
  exit $?
fi
exec node $TSKEEPER_SERVER_FLAGS "$TSKEEPER_MAIN" zkServer "$0" "$@"

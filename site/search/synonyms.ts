// The field's vocabulary. The terms of a line find each other, except that those after `>` do not find those before it.
// Add terms here, never questions or pages. If a page lacks the standard term for its subject, correct the page.

export const SYNONYMS = `
ensemble, cluster
member, server
machine, host, peer, replica > server, member
znode, node
node > member, server
zk > zookeeper
zookeeper > apache
master, primary > leader
program, application, app
instance, process > program, worker
job, task
background job, background worker > job queue
singleton, single instance > leader election
daily, hourly, nightly, weekly > schedule, cron
per second, per minute, per hour > rate limit, limit a queue
consumer > worker
lock, mutex, mutual exclusion
acquire, obtain > take
unlock > release
owner, holder, hold
cron, schedule, periodic, recurring, repeatable
dead letter, dlq, poison > failed job
duplicate, twice, deduplicate, dedupe, idempotent, exactly once, least once
postpone, defer, later > delay
parallel, concurrency, concurrent
watcher, subscribe, notify, notification, listen > watch
service discovery, service registry
feature flag > configuration
transaction, atomic, atomically > multi
optimistic, compare and swap, cas > version
recursive, recursively, subtree
delete, remove
decommission, retire, shrink > remove
expand, scale out > add
forgot, forgotten
superuser, super user
admin, root > superuser
validate, integrity > verify
trigger, fire
disappear, vanish, gone > deleted, missing, lost
purge, clean up, cleanup, autopurge, prune, retention
undo, undelete, revert
accidentally, accident, mistake > revert
rollback, roll back, downgrade, switch back, go back
migrate, move, switch
update > upgrade, write
version > release
zero downtime, without downtime, no downtime > rolling
reboot > restart
backup, back up
restore, recover
repair, fix > recover
corrupt, damaged, broken, crc, checksum
split brain, network partition, netsplit, two leaders, several leaders
failover, fail over, leader change
high availability, ha, fault tolerance, tolerate > quorum, failover
majority, odd > quorum
crash, die, dead, kill, goes down
dead member, dead server, server is dead, member is dead, failed member, failed server, member died, server died > replace a member
stuck, hang, deadlock, blocked, frozen, stalled, never released
slow, latency, lag, too long
fsync > sync
performance, throughput, speed, fast, faster, benchmark
consistency, consistent, stale, linearizable
durability, durable, data loss, lose data
connection loss, disconnect, lost connection
timeout, time out
exception, error
refuse, reject, deny
econnrefused > connection refused
eaddrinuse, address already > port
not start, fails to start, refuses to start
debug, diagnose, troubleshoot
memory, ram, heap, oom
cpu, processor, core
hardware, requirements, capacity > sizing
disk full, no space, enospc, disk fills
maximum, max, limit, largest
big, large, huge, size
too many > limit
file descriptor, open files, ulimit, emfile
tls, ssl, mtls, encrypt
cert, certificate
rotate, renew > change
reset > change
update password > change password
throttle, rate limit, slow down, limit a queue
suspend, halt > pause
abort > cancel
rename > mv
resize, grow > add a member
change leader, switch leader, transfer leadership, leader transfer
authentication, auth, login, credentials, password
acl, permission, access control, authorisation
harden, protect, restrict > security, acl
firewall > port
kubernetes, k8s, helm
docker > container, image
daemon, boot > systemd
data center, data centre, datacenter, dc, region, wan, zone
monitor, metrics, observability
health, healthy, healthcheck, liveness, readiness, probe
4lw, four letter
allowlist, whitelist
ui, gui, dashboard, browser > console
cli, command line, zkcli, zk cli > shell
rest > http
config, configuration, setting
directory, folder, dir
set up, setup
setup, deploy, download > install
tutorial, quickstart, quick start, guide
shutdown, shut down, stop
mock, embedded > test
production ready, mature, maturity, stable, battle tested
vs, versus, compare, comparison, difference, alternative
compatible, compatibility
python > kazoo
java > curator
golang > go
namespace, tenant > chroot
licence, license
multiple, several
single server, single node, standalone
`

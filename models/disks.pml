// Elections with new and copied disks: no leader begins an epoch without an acknowledged write.
//
// Zab is a correct log here. A history is an epoch and a number of transactions, a write reaches a quorum in one step, and an
// election with its promises and its synchronisation is one step, unless the leader fails before it has synchronised anybody.
// Any voter may be absent from any step. A minority of the voters may get an empty disk or a copy of another voter's disk, or
// lose their logs and notice that. Uncommitted writes, old copies of a server's own disk, other histories, `initialize`
// files, weights and reconfigurations are not modelled.
//
// START is what every voter has at first: 2 a transaction, 1 only an epoch, 0 nothing. The rules assume that every voter has
// joined once. -DN=3 -DSTART=0 shows why: a voter that has never joined and one that has lost its disk start a new ensemble.
//
// With APACHE_LEADS the leader counts every promise, as Apache's does, so only the new disk's own rules protect the writes. They do
// not cover copies or lost logs, so there are none then.
//
// check: -DN=3 -DSTART=2 -DELECTIONS=3 -DWRITES=3
// check: -DN=3 -DSTART=1 -DELECTIONS=3 -DWRITES=3
// check: -DN=5 -DSTART=1 -DELECTIONS=1 -DWRITES=1
// check: -DN=3 -DSTART=1 -DELECTIONS=3 -DWRITES=3 -DAPACHE_LEADS
// rule: new-disk-waits -DN=3 -DSTART=1 -DAPACHE_LEADS
// rule: new-disk-supports-best -DN=3 -DSTART=1 -DAPACHE_LEADS
// rule: promises-cover-quorums -DN=3 -DSTART=2
// rule: copied-disk-is-new -DN=3 -DSTART=2
// rule: lost-logs-forget-epoch -DN=3 -DSTART=2 -DELECTIONS=2

#ifndef ELECTIONS
#define ELECTIONS 1
#endif
#ifndef WRITES
#define WRITES 1
#endif

// Sets of voters are bit masks.
#define ALL ((1 << N) - 1)
#define ONLY(s) (1 << (s))
#define HAS(set, s) (((set) >> (s)) & 1)
#define SIZE(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3) + HAS(set, 4))
#define IS_QUORUM(set) (2 * SIZE(set) > N)
// Orders histories as votes do. It is 0 for a new disk.
#define RANK(s) (16 * epoch[s] + txns[s])

byte epoch[N], txns[N];
byte copied;    // disks whose `memberId` names another server, or none
byte replaced;  // voters that have ever lost a disk
byte serving;   // the last leader and its followers
byte lastEpoch, acknowledged, elections, writes;
// Variables of one step. They are reset after it, so they add no states.
byte i, one, other, present, heard, withHistory, best, promised, newcomers;
bool counts, leaderFails;

inline chooseVoter(s) {
  if
  :: s = 0
  :: s = 1
  :: s = 2
  :: N > 3 -> s = 3
  :: N > 4 -> s = 4
  fi
}

// Adds any voters of `among` to `set`.
inline extend(set, among) {
  for (i : 0 .. N - 1) {
    if
    :: HAS(among, i) && !HAS(set, i) -> set = set | ONLY(i)
    :: true
    fi
  }
}

inline adopt(s, leader) {
  epoch[s] = epoch[leader];
  txns[s] = txns[leader];
  copied = copied & ~ONLY(s);
  serving = serving | ONLY(s)
}

// NewDisk.maySupport, for server `s` and the candidate `one`. A vote does not show that a disk is a copy.
inline maySupport(s) {
  counts = true;
  if
  :: RANK(s) == 0 && best > 0 ->
#ifndef WITHOUT_NEW_DISK_SUPPORTS_BEST
    counts = counts && RANK(one) >= best;
#endif
#ifndef WITHOUT_NEW_DISK_WAITS
    counts = counts && (heard == ALL || !IS_QUORUM(ALL & ~withHistory));
#endif
    skip
  :: else
  fi
}

// Leader.promised and PromisedDisks.isCovered, for the winner `one`. Sets `counts` if it may begin its epoch.
inline collectPromises() {
  for (i : 0 .. N - 1) {
    if
    :: HAS(heard, i) && RANK(i) > 0 -> withHistory = withHistory | ONLY(i); best = (RANK(i) > best -> RANK(i) : best)
    :: else
    fi
  }
  for (i : 0 .. N - 1) {
    maySupport(i);
    if
    :: HAS(present, i) && counts && RANK(i) <= RANK(one) ->
      promised = promised | ONLY(i);
      if
      :: RANK(i) == 0 && RANK(one) > 0 -> newcomers = newcomers | ONLY(i)
#ifndef WITHOUT_COPIED_DISK_IS_NEW
      :: HAS(copied, i) && RANK(one) > 0 -> newcomers = newcomers | ONLY(i)
#endif
      :: else
      fi
    :: else
    fi
  }
  counts = HAS(promised, one) && IS_QUORUM(promised);
#if !defined(WITHOUT_PROMISES_COVER_QUORUMS) && !defined(APACHE_LEADS)
  counts = counts && (newcomers == 0 || promised == ALL || !IS_QUORUM((ALL & ~promised) | newcomers));
#endif
}

// Any server may win, as after a handover. New disks have heard from the present voters, or also from those that have left since.
inline elect() {
  chooseVoter(one);
  present = ONLY(one);
  extend(present, ALL);
  if
  :: heard = present
  :: heard = ALL
  fi;
  if
  :: leaderFails = true
  :: true
  fi;
  d_step {
    collectPromises();
    if
    :: counts ->
      assert(txns[one] >= acknowledged);
      elections++;
      lastEpoch++;
      epoch[one] = lastEpoch;
      serving = 0;
      for (i : 0 .. N - 1) {
        if
        :: HAS(promised, i) && !leaderFails -> adopt(i, one)
        :: else
        fi
      }
    :: else
    fi;
    skip
  }
}

// The voters that miss a write leave, until they join again.
inline write() {
  extend(present, serving);
  if
  :: IS_QUORUM(present) ->
    writes++;
    acknowledged++;
    serving = present;
    for (i : 0 .. N - 1) { txns[i] = txns[i] + HAS(present, i) }
  :: else
  fi
}

inline join() {
  chooseVoter(one);
  do
  :: HAS(serving, other) -> break
  :: else -> other++
  od;
  adopt(one, other)
}

inline replaceDisk() {
  chooseVoter(one);
  chooseVoter(other);
  if
  :: IS_QUORUM(ALL & ~(replaced | ONLY(one))) ->
    replaced = replaced | ONLY(one);
    serving = serving & ~ONLY(one);
    if
#ifndef APACHE_LEADS
    // A copy of a copy may be the server's own old disk, which it cannot detect.
    :: other != one && !HAS(copied, other) && RANK(other) > 0 ->
      epoch[one] = epoch[other]; txns[one] = txns[other]; copied = copied | ONLY(one)
    // disownDisk, with only the first snapshot left.
    :: RANK(one) > 0 ->
#ifndef WITHOUT_LOST_LOGS_FORGET_EPOCH
      epoch[one] = 1;
#endif
      txns[one] = 0; copied = copied | ONLY(one)
#endif
    :: epoch[one] = 0; txns[one] = 0; copied = copied & ~ONLY(one)
    fi
  :: else
  fi
}

active proctype ensemble() {
  atomic {
    lastEpoch = (START > 0);
    acknowledged = (START > 1);
    serving = (START > 0 -> ALL : 0);
    for (i : 0 .. N - 1) { epoch[i] = lastEpoch; txns[i] = acknowledged }
    i = 0
  }
  do
  :: atomic {
      if
      :: elections < ELECTIONS + (START == 0) -> elect()
      :: writes < WRITES && IS_QUORUM(serving) -> write()
      :: IS_QUORUM(serving) -> join()
      :: replaceDisk()
      fi;
      i = 0; one = 0; other = 0; present = 0; heard = 0; withHistory = 0; best = 0; promised = 0; newcomers = 0;
      counts = false; leaderFails = false
    }
  od
}

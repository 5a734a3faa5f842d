// Elections with new and copied disks: no leader begins an epoch without an acknowledged write.
//
// Zab is a correct log here. A history is an epoch and a number of transactions, a write reaches a quorum in one step, and an
// election with its promises and its synchronisation is one step, unless the leader fails before it has synchronised anybody.
// Any voter may be absent from any step. A minority of the voters may get an empty disk or a copy of another voter's disk, or
// lose their logs and go on with the rest, as after an operator has accepted that. Uncommitted writes, old copies of a server's own
// disk, other histories, `initialize` files, weights and reconfigurations are not modelled.
//
// With DAMAGE, disks lose transactions instead, and `checkDiskForDataLoss` gives its verdict. If the record was settled, any number of disks
// may be incomplete. Otherwise its floor may lag, and the voters that have not healed are a minority. Damage above the floor is
// outside the promise.
//
// START is what every voter has at first: 2 a transaction, 1 only an epoch, 0 nothing. The rules assume that every voter has
// joined once. -DN=3 -DSTART=0 shows why: a voter that has never joined and one that has lost its disk start a new ensemble.
//
// With APACHE_LEADS the leader counts every promise, as Apache's does, so only the new disk's own rules protect the writes. They do
// not cover copies or lost logs, so there are none then.
//
// With PHASES, a second model shows what a lost promise does: a replaced leader must not commit. Each decision, promise and
// synchronisation is a step of its own, and a leader need not notice its successor. LOSSES voters get an empty disk, once each and
// REPEATS more times. Votes are current, except that a leader's vote as a candidate may be repeated; with ANY_VOTES, a voter may follow any
// winner. Two winners may choose an equal epoch, and a voter that returns repeats its promise. With LOST_ANSWERS, the first one may not
// arrive. RIVALS begins with two such winners, because two elections of five voters have too many states.
// SUCCESSOR directs a search of five: voters 1 to 3 have just elected 2, and only 1 loses its disk, or with two LOSSES also the winner.
// Copies and handovers are not modelled.
//
// Without the rule commit-before-sync, these searches find a commit that a later election can undo:
// - -DPHASES -DN=3. A voter says that it follows a leader before it learns that its promise forbids that. A new disk counts it in
//   the leader's quorum. NO_BOUND_FOLLOWERS assumes that nobody hears such a vote, which the code does not ensure.
// - -DPHASES -DN=5 -DNO_BOUND_FOLLOWERS. A winner still counts the promise of a voter that has since lost its disk and rejoined the
//   previous leader.
// - -DPHASES -DN=3 -DELECTIONS=4 -DNO_BOUND_FOLLOWERS. A replaced winner synchronises the new disk, which then counts as an old one.
// The two older rules for lost promises are searched without it, because they protect where it does not apply. With NOBODY_REJOINS, a
// failed assertion shows that the empty disk is still synchronised, and with NO_WINNER_ADMITS, that this needs no serving leader.
//
// check: -DN=3 -DSTART=2 -DELECTIONS=3 -DWRITES=3
// check: -DN=3 -DSTART=1 -DELECTIONS=3 -DWRITES=3
// check: -DN=5 -DSTART=1 -DELECTIONS=1 -DWRITES=1
// check: -DN=3 -DSTART=1 -DELECTIONS=3 -DWRITES=3 -DAPACHE_LEADS
// check: -DN=3 -DSTART=2 -DELECTIONS=2 -DWRITES=2 -DDAMAGE
// check: -DN=3 -DSTART=2 -DELECTIONS=2 -DWRITES=2 -DDAMAGE -DAPACHE_LEADS
// check: -DPHASES -DN=3 -DELECTIONS=2 -DNO_BOUND_FOLLOWERS -DWITHOUT_COMMIT_BEFORE_SYNC
// check: -DPHASES -DN=3 -DELECTIONS=3 -DWRITES=2
// check: -DPHASES -DN=3 -DELECTIONS=2 -DWRITES=2 -DREPEATS=1 -DLOST_ANSWERS -DANY_VOTES
// check: -DPHASES -DN=4 -DELECTIONS=1
// check: -DPHASES -DN=5 -DSUCCESSOR -DWRITES=2
// check: -DPHASES -DN=5 -DSUCCESSOR -DLOSSES=2
// check: -DPHASES -DN=5 -DELECTIONS=0 -DRIVALS -DANY_VOTES
// nightly: -DPHASES -DN=3 -DELECTIONS=4 -DWRITES=2
// nightly: -DPHASES -DN=3 -DELECTIONS=3 -DWRITES=2 -DREPEATS=1 -DLOST_ANSWERS -DANY_VOTES
// nightly: -DPHASES -DN=4 -DELECTIONS=2
// nightly: -DPHASES -DN=5 -DWRITES=2
// nightly: -DPHASES -DN=5 -DLOSSES=2
// rule: new-disk-waits -DN=3 -DSTART=1 -DAPACHE_LEADS
// rule: new-disk-supports-best -DN=3 -DSTART=1 -DAPACHE_LEADS
// rule: promises-cover-quorums -DN=3 -DSTART=2
// rule: copied-disk-is-new -DN=3 -DSTART=2
// rule: lost-logs-forget-epoch -DN=3 -DSTART=2 -DELECTIONS=2
// rule: floor-is-required -DN=3 -DSTART=2 -DDAMAGE
// rule: claim-is-met -DN=3 -DSTART=2 -DDAMAGE
// rule: new-disk-follows-quorum -DPHASES -DN=3 -DNO_BOUND_FOLLOWERS -DWITHOUT_COMMIT_BEFORE_SYNC
// rule: late-disk-is-doubtful -DPHASES -DN=3 -DELECTIONS=2 -DNO_BOUND_FOLLOWERS -DWITHOUT_COMMIT_BEFORE_SYNC
// rule: commit-before-sync -DPHASES -DN=3
// rule: commit-before-sync -DPHASES -DN=5 -DSUCCESSOR -DNO_BOUND_FOLLOWERS
// rule: commit-before-sync -DPHASES -DN=3 -DELECTIONS=4 -DNO_BOUND_FOLLOWERS
// rule: answers-are-fresh -DPHASES -DN=3 -DELECTIONS=2
// rule: every-voter-answers -DPHASES -DN=5 -DSUCCESSOR
// rule: fenced-disk-cannot-vouch -DPHASES -DN=5 -DSUCCESSOR -DLOSSES=2
// rule: waiver-needs-evidence -DPHASES -DN=3
// rule: promises-cover-quorums -DPHASES -DN=3 -DELECTIONS=2 -DANY_VOTES
// rule: promises-cover-quorums -DPHASES -DN=5 -DELECTIONS=0 -DRIVALS -DANY_VOTES

#ifndef ELECTIONS
#define ELECTIONS 1
#endif
#ifndef LOSSES
#define LOSSES 1
#endif
#ifndef REPEATS
#define REPEATS 0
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
#ifdef WITHOUT_CLAIM_IS_MET
#define IS_MET(s, leader) true
#else
#define IS_MET(s, leader) (RANK(leader) >= claim[s])
#endif
#define IS_EXACT(s) (claim[s] > 0 && !HAS(inexact, s))

byte epoch[N], txns[N];
byte copied;    // disks whose `memberId` names another server, or none
byte claim[N];  // the rank that an incomplete disk's record names, or 0. Its server votes with the rank 0
byte inexact;   // incomplete disks whose servers may have acknowledged more
byte replaced;  // voters that have ever lost a disk
byte serving;   // the last leader and its followers
byte lastEpoch, acknowledged, elections, writes;
// Variables of one step. They are reset after it, so they add no states.
byte i, one, other, present, heard, withHistory, best, promised, newcomers, lacking;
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
  claim[s] = 0;
  inexact = inexact & ~ONLY(s);
  serving = serving | ONLY(s)
}

#ifndef PHASES
// DiskVotingPolicy.maySupport, for server `s` and the candidate `one`. A vote does not show that a disk is a copy.
inline maySupport(s) {
  counts = true;
  if
  :: RANK(s) == 0 && best > 0 ->
#ifndef WITHOUT_NEW_DISK_SUPPORTS_BEST
    counts = counts && RANK(one) >= best;
#endif
#ifndef WITHOUT_NEW_DISK_WAITS
    counts = counts && ((IS_MET(s, one) && (heard == ALL || IS_EXACT(s))) || !IS_QUORUM(ALL & ~withHistory));
#endif
    skip
  :: best == 0 && claim[s] > 0 -> counts = false
  :: else
  fi
}

// Leader.promised and EpochAckDiskTracker.isCovered, for the winner `one`. Sets `counts` if it may begin its epoch.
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
      :: RANK(i) == 0 && RANK(one) > 0 && !(IS_EXACT(i) && IS_MET(i, one)) ->
        newcomers = newcomers | ONLY(i);
        lacking = lacking | (IS_MET(i, one) -> 0 : ONLY(i))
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
  counts = counts && (newcomers == 0 || (promised == ALL && lacking == 0) || !IS_QUORUM((ALL & ~promised) | newcomers));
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
    // epochAfterLogLoss, with only the first snapshot left.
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

// The voter loses its transactions. `other` is the floor of its record.
inline damage() {
  chooseVoter(one);
  for (i : 0 .. N - 1) { present = present | (claim[i] > 0 || i == one -> ONLY(i) : 0) }
  if
  :: txns[one] > 0 && inexact == 0 -> other = txns[one]
  :: txns[one] > 1 && IS_QUORUM(ALL & ~present) -> other = txns[one] - 1
  :: true
  fi;
  if
  :: other > 0 ->
    serving = serving & ~ONLY(one);
#ifndef WITHOUT_FLOOR_IS_REQUIRED
    inexact = inexact | (other < txns[one] -> ONLY(one) : 0);
    claim[one] = 16 * epoch[one] + other;
    epoch[one] = 0;
#endif
    txns[one] = 0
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
#ifdef DAMAGE
      :: damage()
#else
      :: replaceDisk()
#endif
      fi;
      i = 0; one = 0; other = 0; present = 0; heard = 0; withHistory = 0; best = 0; promised = 0; newcomers = 0; lacking = 0;
      counts = false; leaderFails = false
    }
  od
}
#else
#define NOBODY N
#ifdef SUCCESSOR
#define FIRST_LOST 1
#else
#define FIRST_LOST 0
#endif
mtype = { PROMISES, NEW_LEADER, LEADING };

byte accepted[N];  // the promised epoch
byte leaderOf[N];  // the outcome of the server's last election
byte linked;       // followers that have answered LEADERINFO on their present connections
// Of a leader: its phase, the rank with which it stood, who has completed the phase, and the new or unbound disks.
mtype phase[N];
byte stoodWith[N], acks[N], doubtful[N];
// Of a leader: the empty disks that it may synchronise.
byte admitted[N];
// Of an empty disk: the voters that have answered its leader's LEADERINFO since it chose that leader. The code counts fewer: it begins
// at the disk's FOLLOWERINFO, and goes by the time at which it sent each LEADERINFO.
byte answered[N];
// Of a leader, only for the looser rules: all voters that have answered, or those that have repeated a promise at the zxid 0.
byte noted[N];
byte losses;

// A winner's votes show its epoch only when that is established.
#define SHOWN(s) (phase[s] == NEW_LEADER -> stoodWith[s] : RANK(s))
// EpochAckDiskTracker.coversWithout.
#ifdef WITHOUT_PROMISES_COVER_QUORUMS
#define IS_COVERED(l) IS_QUORUM(acks[l])
#else
#define IS_COVERED(l) (IS_QUORUM(acks[l]) && (acks[l] == ALL || !IS_QUORUM((ALL & ~acks[l]) | doubtful[l])))
#endif
// ReplacedDiskFence.repliedSince and ReachableVoters.haveOthersReplied.
#if defined(WITHOUT_ANSWERS_ARE_FRESH)
#define IS_UNOPPOSED(s, l) ((noted[l] | ONLY(l) | ONLY(s)) == ALL)
#elif defined(WITHOUT_EVERY_VOTER_ANSWERS)
#define IS_UNOPPOSED(s, l) IS_QUORUM(answered[s] | ONLY(l))
#else
#define IS_UNOPPOSED(s, l) ((answered[s] | ONLY(l) | ONLY(s)) == ALL)
#endif
// Whether the answer of `s` to the leader `l` counts for the empty disk `d`.
#ifdef WITHOUT_FENCED_DISK_CANNOT_VOUCH
#define MAY_ANSWER(s, d, l) true
#else
#define MAY_ANSWER(s, d, l) (RANK(s) > 0 || HAS(admitted[l], s) || !IS_QUORUM(ALL & ~(ONLY(s) | ONLY(d))))
#endif
// ReplacedDiskFence. With an even number of voters the code may waive the rule, so the model always does.
#if defined(WITHOUT_COMMIT_BEFORE_SYNC) || N % 2 == 0
#define IS_ADMITTED(s, l) true
#elif defined(WITHOUT_WAIVER_NEEDS_EVIDENCE)
#define IS_ADMITTED(s, l) (RANK(s) > 0 || HAS(admitted[l], s) || !IS_QUORUM(ALL & ~(noted[l] | ONLY(s))))
#else
#define IS_ADMITTED(s, l) (RANK(s) > 0 || HAS(admitted[l], s))
#endif
#ifdef NO_BOUND_FOLLOWERS
#define VOUCHES(s) (accepted[s] <= accepted[leaderOf[s]])
#else
#define VOUCHES(s) true
#endif

// Ends the role of `s`. Its leader keeps what it has counted.
inline leave(s) {
  for (i : 0 .. N - 1) {
    if
    :: i == s || leaderOf[i] == s -> leaderOf[i] = NOBODY; answered[i] = 0; linked = linked & ~ONLY(i); serving = serving & ~ONLY(i)
    :: else
    fi
  }
  phase[s] = 0; stoodWith[s] = 0; acks[s] = 0; doubtful[s] = 0; admitted[s] = 0; noted[s] = 0
}

// What a new disk hears from all voters: the `best` rank, and those that name `one` as their leader.
inline hearAll() {
  for (i : 0 .. N - 1) {
    best = (SHOWN(i) > best -> SHOWN(i) : best);
    heard = heard | (leaderOf[i] == one && VOUCHES(i) -> ONLY(i) : 0)
  }
}

// The voters `present` elect `one` and connect to it. Leader.decideEpoch.
inline win() {
  hearAll();
  counts = IS_QUORUM(present);
  for (i : 0 .. N - 1) { counts = counts && (!HAS(present, i) || RANK(one) >= (RANK(i) == 0 -> best : RANK(i))) }
  if
  :: counts ->
    elections++;
    leave(one);
    for (other : 0 .. N - 1) {
      if
      :: HAS(present, other) && other != one ->
        leave(other);
        leaderOf[other] = one;
        accepted[one] = (accepted[other] > accepted[one] -> accepted[other] : accepted[one])
      :: else
      fi
    }
    accepted[one]++;
    leaderOf[one] = one; phase[one] = PROMISES; stoodWith[one] = RANK(one); acks[one] = ONLY(one)
  :: else
  fi
}

// FastLeaderElection: `other` decides for `one`, which has won before.
inline follow() {
  leave(other);
  hearAll();
  // isSettledBy.
  counts = IS_QUORUM(heard);
  // lateSupporters, if enough others are searching.
  counts = counts || (RANK(other) > 0 && RANK(other) <= SHOWN(one));
  // takeBallot. A new link repeats the last vote, so the leader may seem to be a candidate still.
  counts = counts || (IS_QUORUM(heard | ONLY(other)) && stoodWith[one] >= best);
#ifdef WITHOUT_NEW_DISK_FOLLOWS_QUORUM
  // lateSupporters and reconsider, without mayHaveAcceptedEpochAfter.
  counts = counts || (IS_QUORUM(heard | ONLY(other)) && SHOWN(one) >= best);
#endif
#ifdef ANY_VOTES
  counts = true;
#endif
  leaderOf[other] = (counts -> one : NOBODY)
}

// ReplacedDiskFence.answered.
inline noteAnswer() {
#if defined(WITHOUT_ANSWERS_ARE_FRESH)
  noted[one] = noted[one] | ONLY(other);
#elif defined(WITHOUT_WAIVER_NEEDS_EVIDENCE)
  noted[one] = noted[one] | (!counts && txns[other] == 0 -> ONLY(other) : 0);
#endif
  for (i : 0 .. N - 1) { answered[i] = answered[i] | (i != other && RANK(i) == 0 && leaderOf[i] == one && MAY_ANSWER(other, i, one) -> ONLY(other) : 0) }
}

// Leader.openFence, for the proof that needs no serving leader.
inline admitUnopposed() {
#ifdef WITHOUT_COMMIT_BEFORE_SYNC
  skip
#else
  for (i : 0 .. N - 1) {
    if
    :: phase[one] != PROMISES && RANK(i) == 0 && leaderOf[i] == one && HAS(linked, i) && IS_UNOPPOSED(i, one) ->
      admitted[one] = admitted[one] | ONLY(i);
      doubtful[one] = doubtful[one] & ~ONLY(i)
    :: else
    fi
  }
#endif
}

// Leader.promised and checkPromises. After the promises, a leader no longer checks whether a follower is ahead.
inline promise() {
  counts = accepted[other] < accepted[one];
  accepted[other] = accepted[one];
  linked = linked | ONLY(other);
  admitted[one] = admitted[one] & ~(counts -> ONLY(other) : 0);
  if
  :: phase[one] == PROMISES && counts && RANK(other) > RANK(one) -> leave(other)
  :: phase[one] == PROMISES && counts && RANK(other) <= RANK(one) ->
    acks[one] = acks[one] | ONLY(other);
    doubtful[one] = doubtful[one] | (RANK(other) == 0 -> ONLY(other) : 0);
    if
    :: IS_COVERED(one) -> epoch[one] = accepted[one]; phase[one] = NEW_LEADER; acks[one] = ONLY(one); doubtful[one] = 0
    :: else
    fi
#ifndef WITHOUT_LATE_DISK_IS_DOUBTFUL
  :: phase[one] == NEW_LEADER && counts && RANK(other) == 0 -> doubtful[one] = doubtful[one] | ONLY(other)
#endif
  :: else
  fi;
  if
  :: HAS(linked, other) -> noteAnswer(); admitUnopposed()
  :: else
  fi
}

// Leader.countNewLeader.
inline synchronise() {
#ifdef NOBODY_REJOINS
  assert(RANK(other) > 0);
#endif
#ifdef NO_WINNER_ADMITS
  assert(RANK(other) > 0 || phase[one] == LEADING);
#endif
  adopt(other, one);
  answered[other] = 0;
  if
  :: phase[one] == NEW_LEADER ->
    acks[one] = acks[one] | ONLY(other);
    if
    :: IS_COVERED(one) -> phase[one] = LEADING; acks[one] = 0; doubtful[one] = 0
    :: else
    fi
  :: else
  fi
}

// A write reaches all synchronised followers. A replaced leader may lack writes, but must not commit.
inline commit() {
  hearAll();
  present = (heard & serving) | ONLY(one);
  counts = IS_QUORUM(present);
  assert(!counts || txns[one] == acknowledged);
  // A disk with a later epoch could win the next election without this write.
  for (i : 0 .. N - 1) { assert(!counts || epoch[i] <= epoch[one]) }
  if
  :: counts && acknowledged < WRITES ->
    acknowledged++;
    for (i : 0 .. N - 1) {
      txns[i] = txns[i] + HAS(present, i);
      admitted[one] = admitted[one] | (RANK(i) == 0 && leaderOf[i] == one && HAS(linked, i) -> ONLY(i) : 0)
    }
  :: else
  fi
}

active proctype ensemble() {
  d_step {
    for (i : 0 .. N - 1) { epoch[i] = 1; accepted[i] = 1 }
#ifdef RIVALS
    for (i : 0 .. N - 1) {
      if
      :: i == 0 || i == N - 1 -> accepted[i] = 2; leaderOf[i] = i; phase[i] = PROMISES; stoodWith[i] = RANK(i); acks[i] = ONLY(i)
      :: else -> leaderOf[i] = NOBODY
      fi
    }
#else
    phase[0] = LEADING; serving = ALL & ~ONLY(0); linked = serving;
#endif
#ifdef SUCCESSOR
    one = 2; present = ONLY(1) | ONLY(2) | ONLY(3);
    win();
    one = 0; other = 0; present = 0; heard = 0; best = 0; counts = false;
#endif
    i = 0
  }
  do
  :: atomic {
      chooseVoter(one);
      if
      // All voters but the first leader begin alike. So the first of them may stand for those that lose disks, and the next for any
      // other first winner.
      :: elections < ELECTIONS && (elections > 0 || one <= LOSSES + 1) ->
        extend(present, ALL & ~ONLY(one));
        present = present | ONLY(one);
        d_step { win(); printf("election of %d by set %d: %d\n", one, present, counts) }
      :: d_step { phase[one] == LEADING -> commit(); printf("%d writes to set %d\n", one, present) }
      :: d_step {
          one >= FIRST_LOST && one <= LOSSES && SIZE(replaced | ONLY(one)) <= LOSSES && losses < LOSSES + REPEATS ->
          replaced = replaced | ONLY(one);
          losses++;
          leave(one);
          epoch[one] = 0; accepted[one] = 0; txns[one] = 0;
          printf("%d loses its disk\n", one)
        }
      :: phase[one] != 0 ->
        chooseVoter(other);
        d_step {
          if
          :: other != one && leaderOf[other] != one -> follow(); printf("%d decides for %d: %d\n", other, one, counts)
          :: other != one && leaderOf[other] == one && !HAS(linked, other) && accepted[other] <= accepted[one] ->
            promise(); printf("%d promises epoch %d to %d\n", other, accepted[one], one)
          :: leaderOf[other] == one && HAS(linked & ~serving, other) && phase[one] != PROMISES && IS_ADMITTED(other, one) ->
            synchronise(); printf("%d synchronises with %d\n", other, one)
          // ReachableVoters.haveOthersReplied. An admitted disk may answer a heartbeat before it has stored its history.
          :: else ->
            hearAll();
            counts = phase[one] == LEADING && HAS(heard & linked, other) && RANK(other) == 0;
            counts = counts && ((heard & (serving | (linked & admitted[one]))) | answered[other] | ONLY(one) | ONLY(other)) == ALL;
            admitted[one] = admitted[one] | (counts -> ONLY(other) : 0)
          fi;
          skip
        }
#ifdef LOST_ANSWERS
      :: d_step {
          leaderOf[one] != NOBODY && accepted[one] < accepted[leaderOf[one]] ->
          other = leaderOf[one];
          accepted[one] = accepted[other];
          admitted[other] = admitted[other] & ~ONLY(one);
          leave(one);
          printf("the promise of %d to %d is lost\n", one, other)
        }
#endif
      :: d_step { leave(one); printf("%d leaves\n", one) }
      fi;
      i = 0; one = 0; other = 0; present = 0; heard = 0; best = 0; counts = false
    }
  od
}
#endif

// check: -DTHIRD=1
// check: -DTHIRD=2 -DONLY=EARLY
// check: -DTHIRD=2 -DONLY=LATE
// check: -DTHIRD=2 -DONLY=EARLY -DKIND=OBSERVER
// check: -DTHIRD=2 -DONLY=EARLY -DKIND=HIDDEN
// check: -DTHIRD=2 -DONLY=EARLY -DKIND=REMOVED
// check: -DTHIRD=2 -DONLY=EARLY -DKIND=OLDER
// check: -DTHIRD=2 -DONLY=EARLY -DKIND=APACHE
// check: -DTHIRD=2 -DONLY=EARLY -DKIND=UNLISTED
// rule: answer-within-lease -DTHIRD=1
// rule: extra-third -DTHIRD=2
// rule: all-joined -DTHIRD=1
// rule: timeout-after-join -DTHIRD=2 -DONLY=EARLY
// rule: still-reporting -DTHIRD=2 -DONLY=EARLY
// rule: await-observers -DTHIRD=2 -DONLY=EARLY -DKIND=OBSERVER
// rule: await-observers -DTHIRD=2 -DONLY=EARLY -DKIND=HIDDEN
// rule: await-removed -DTHIRD=2 -DONLY=EARLY -DKIND=REMOVED
// rule: third-in-log -DTHIRD=2 -DONLY=EARLY -DKIND=UNLISTED
// rule: carry-silence -DTHIRD=1
// rule: only-last-member -DTHIRD=1
// rule: forget-when-unlogged -DTHIRD=1
// rule: only-served-time -DTHIRD=1
// rule: only-unowned -DTHIRD=1
// rule: third-after-resumption -DTHIRD=2 -DONLY=EARLY
// rule: activity-ends-silence -DTHIRD=1
//
// The life of one session in discrete time: leases, expiry, and the silence that a member carries to the next leader.
// The rules `answer-within-lease` and `extra-third` are in the server's sessions/session-leases.ts and the core's
// session/session-tracker.ts. So are `only-unowned` and `timeout-after-join`. `all-joined`, `still-reporting`, `third-in-log`
// and the two that begin with `await` are in zab/server-join-times.ts. The other rules are in session/session-idle-times.ts.
//
// Two members can have a connection of the session. The leader is a third party, and Zab is a correct log. There is no bound on the
// number of epochs, resumptions and restarts. The timeout is three times THIRD ticks.
//
// A client's wait for its server counts like a request. A member that enters read-only mode closes its connections and accepts
// only local sessions, so for this session it is a member that has restarted and has not joined.
//
// Not modelled: clocks that differ in speed, I/O threads, a link that breaks between an observer and a master that keeps its
// leader, and edits of the list of members in zoo.cfg. A report and its confirmation are one step, which gives the longest lease.
// A member with a link reports before the next tick, and the leader notices a lost link at once.

// Member 0 is a voter of this release. KIND describes member 1.
#define VOTER 0
#define OBSERVER 1
#define HIDDEN 2    // an observer behind member 0, which the leader never sees
#define REMOVED 3   // a reconfig removes it at any time; it keeps running, and may still follow
#define OLDER 4     // a release with leases that carries no silence; it may keep or close its connections
#define APACHE 5    // it answers without a lease, and closes its connections before it joins
#define UNLISTED 6  // it follows although no member lists it, so a new leader knows nothing of it
#ifndef KIND
#define KIND VOTER
#endif
// Silence is carried only in the searches with two voters, which keeps the others small.
#define IS_VOUCHED (KIND == VOTER)

// ONLY selects the checks against an early expiry, or those against a late one. Two such searches are much smaller than one for both.
#define EARLY 1
#define LATE 2
#ifndef ONLY
#define ONLY 0
#endif
#define FULL (ONLY == LATE -> 0 : TIMEOUT)

#define TIMEOUT (3 * THIRD)
#define NOBODY 2
#define DOWN(x) x = (x > 0 -> x - 1 : 0)
#define UP(x, max) x = (x < max -> x + 1 : max)

// The leader.
bool isServing = true;
bool isLogging = true;       // this leader logs resumptions
byte owner = 0;
bool isOwnerUnheard;         // the link over which the owner last spoke for the session is gone
byte ticksLeft = TIMEOUT;    // until the session is due
bool isExtended;             // ticksLeft includes the extra third
bool isCarried;              // ticksLeft follows from a member's report of silence
byte joinTicks;              // by how much a timeout from the last join outlasts ticksLeft; at most THIRD
bool hasJoined[2];           // the member has joined this leader at some time; only a wrong variant sets it
bool isRemoved;              // member 1 is no longer in the configuration
byte loggedTimeout = TIMEOUT;
bool isExpired;

// The members.
bool isLinked[2];            // the member serves under the present leader
bool isOpen[2];              // it has a connection of the session
bool isDue[2];               // it has heard the client, and has not reported that
byte lease[2];               // ticks for which it may answer
bool isLast[2];              // it believes that it had the session's last connection
short silence[2];            // proven ticks of silence; negative while it makes an allowance
bool missedRecord[2];        // the log has a resumption that the member has not applied
bool missedUnlogged[2];      // since it last joined, a leader has logged no resumptions

// Facts that only the checks know.
byte current = 0;            // the member with the client's newest connection
byte trust = FULL;           // ticks for which the client trusts its last answer on that connection
byte anyAnswer = FULL;       // the same for an answer on any connection
byte promised = FULL;        // ticks for which a confirmation has promised that the session lives
byte servedQuiet;            // ticks with a serving leader since the last report of activity
byte watchedQuiet;           // those during which `current` had a link, while nothing excused a full timeout or the extra third
byte epochQuiet;             // those under the present leader
byte joinedQuiet;            // those since both members have links
bool isExcused;
bool isShortened;            // with Apache's member: the session got less than the extra third

inline own(m) { owner = m; isOwnerUnheard = false }

inline touch() {
  ticksLeft = TIMEOUT; isExtended = false; isCarried = false; joinTicks = 0; isShortened = false;
  promised = FULL; servedQuiet = 0; watchedQuiet = 0; epochQuiet = 0; joinedQuiet = 0
}

inline endSilence(m) {
#ifndef WITHOUT_ACTIVITY_ENDS_SILENCE
  silence[m] = (silence[m] < 0 -> silence[m] : 0)
#else
  skip
#endif
}

// Nothing protects the client of an Apache member that stays cut off. So its answers without a lease count until the session is
// first due, and the checks require only that `all-joined` ignores none of them.
#define NEEDS_LEASE(m) (KIND != APACHE || m == 0 || isExtended || isExpired)

// A request arrives, perhaps late on a connection that the client has abandoned. Without a lease it waits.
inline request(m) {
  isDue[m] = true;
  endSilence(m);
  if
#ifndef WITHOUT_ANSWER_WITHIN_LEASE
  :: lease[m] == 0 && NEEDS_LEASE(m)
#endif
  :: else ->
    assert(!isExpired);   // Never two connected owners: the next owner can exist only after the expiry.
    anyAnswer = FULL;
    trust = (m == current -> FULL : trust)
  fi
}

inline report(m) {
  isDue[m] = false;
  endSilence(m);
  if :: owner == NOBODY || owner == m -> own(m) :: else fi;
  touch();
  lease[m] = THIRD
}

inline forget(m) { isLast[m] = false; silence[m] = 0 }

inline close(m) { isOpen[m] = false; isDue[m] = false; lease[m] = 0 }

inline applyRecord(m) {
  missedRecord[m] = false;
  close(m);
#ifndef WITHOUT_ONLY_LAST_MEMBER
  forget(m)
#endif
}

inline resume(m, other) {
  if
  :: isLogging && isLinked[other] -> applyRecord(other)
  :: isLogging && !isLinked[other] -> missedRecord[other] = true
  :: else
  fi;
#if KIND == UNLISTED && !defined(WITHOUT_THIRD_IN_LOG)
  loggedTimeout = (m == 1 -> TIMEOUT + THIRD : loggedTimeout);
#endif
  own(m); current = m; isExcused = !isLogging || ONLY == EARLY;
  touch();
  isOpen[m] = true; isDue[m] = false; lease[m] = THIRD; trust = FULL; anyAnswer = FULL;
  isLast[m] = IS_VOUCHED;
#ifndef WITHOUT_THIRD_AFTER_RESUMPTION
  silence[m] = (IS_VOUCHED -> -THIRD : 0)
#else
  silence[m] = 0
#endif
}

#ifndef WITHOUT_ONLY_UNOWNED
#define MAY_CARRY(m) (owner == NOBODY || (owner == m && !isOwnerUnheard))
#else
#define MAY_CARRY(m) true
#endif

#ifdef WITHOUT_AWAIT_OBSERVERS
#define AWAITS(m) (m == 0)
#elif KIND == UNLISTED
#define AWAITS(m) (owner == m || (owner == NOBODY && m == 0))
#elif defined(WITHOUT_AWAIT_REMOVED)
#define AWAITS(m) ((owner == NOBODY || owner == m) && (m == 0 || !isRemoved))
#else
#define AWAITS(m) (owner == NOBODY || owner == m || (m == 1 && (KIND == OBSERVER || KIND == HIDDEN)))
#endif

#define IS_ACCOUNTED(m) (!AWAITS(m) || hasJoined[m] || (isLinked[m] && (m == 0 || KIND != HIDDEN)))

#ifdef WITHOUT_ALL_JOINED
#define ARE_ALL_JOINED false
#elif defined(WITHOUT_AWAIT_REMOVED)
#define ARE_ALL_JOINED (IS_ACCOUNTED(0) && IS_ACCOUNTED(1))
#else
#define ARE_ALL_JOINED (IS_ACCOUNTED(0) && IS_ACCOUNTED(1) && !isRemoved)
#endif

inline unlink(m) { isLinked[m] = false; isOwnerUnheard = isOwnerUnheard || owner == m; joinedQuiet = 0 }

// The member applies the leader's history. It then reports the silence; the leader may have seen a resumption since that history.
inline join(m) {
  isLinked[m] = true;
#ifdef WITHOUT_STILL_REPORTING
  hasJoined[m] = true;
#endif
#ifndef WITHOUT_TIMEOUT_AFTER_JOIN
  if
  :: AWAITS(m) && isOwnerUnheard && !isExtended && ticksLeft < TIMEOUT ->
    joinTicks = (TIMEOUT - ticksLeft < THIRD -> TIMEOUT - ticksLeft : THIRD)
  :: else
  fi;
#endif
  if :: KIND == APACHE && m == 1 -> close(m) :: else fi;
  if :: missedRecord[m] -> applyRecord(m) :: else fi;
  if
  :: missedUnlogged[m] ->
    close(m);
#ifndef WITHOUT_FORGET_WHEN_UNLOGGED
    forget(m)
#endif
  :: else
  fi;
  missedUnlogged[m] = !isLogging;
  reported = (isLast[m] && isLogging -> silence[m] : 0)
}

inline carry(m) {
  if
#ifndef WITHOUT_CARRY_SILENCE
  :: reported > 0 && MAY_CARRY(m) && TIMEOUT - reported < ticksLeft + (isExtended -> 0 : THIRD) ->
    own(m); ticksLeft = TIMEOUT - reported; isExtended = false; isCarried = true; joinTicks = 0
#endif
  :: else
  fi;
  reported = 0
}

inline age(m) {
  DOWN(lease[m]);
  if
#ifndef WITHOUT_ONLY_SERVED_TIME
  :: isLast[m] && isLinked[m] -> UP(silence[m], TIMEOUT)
#else
  :: isLast[m] -> UP(silence[m], TIMEOUT)
#endif
  :: else
  fi
}

inline tick() {
  age(0); age(1);
  DOWN(trust); DOWN(anyAnswer); DOWN(promised);
  if :: isServing -> DOWN(ticksLeft); UP(servedQuiet, FULL) :: else fi;
#if ONLY != EARLY
  if :: isLinked[current] && !isExcused && !isExpired && (owner == NOBODY || !isOwnerUnheard) -> watchedQuiet++ :: else fi;
  if :: isServing && !isExpired -> epochQuiet++ :: else fi;
  // A dead session ends under one leader, however often its member rejoins.
  assert(epochQuiet <= TIMEOUT + 2 * THIRD);
  // A dead session ends, however often the leader changes.
  assert(watchedQuiet <= 2 * TIMEOUT);
  // A dead session ends one timeout after the last member has joined.
  if :: isLinked[0] && isLinked[1] && !isExpired -> joinedQuiet++ :: else fi;
  assert(joinedQuiet <= TIMEOUT)
#endif
}

inline expire() {
  if
#ifndef WITHOUT_EXTRA_THIRD
  :: !isExtended && isOwnerUnheard ->
    isExtended = true; ticksLeft = (ARE_ALL_JOINED -> joinTicks : THIRD); joinTicks = 0;
    isShortened = KIND == APACHE && ticksLeft < THIRD
#endif
  :: else ->
    isExpired = true;
    assert(promised == 0);                 // Every confirmed lease holds.
    if :: KIND == APACHE && !isShortened -> trust = 0 :: else fi;
    assert(trust == 0);                    // The client no longer trusts its lock.
    assert(!isCarried || anyAnswer == 0);  // Carried time also respects the answers on abandoned connections.
    assert(servedQuiet == FULL);           // Time without a serving leader has not counted.
    if :: isLinked[0] -> close(0) :: else fi;
    if :: isLinked[1] -> close(1) :: else fi;
    // From now on only connections and leases matter. Clearing the rest keeps the search small.
    forget(0); forget(1); own(0); current = 0; anyAnswer = 0; watchedQuiet = 0; epochQuiet = 0; joinedQuiet = 0;
    isExtended = false; isCarried = false; isLogging = true
  fi
}

#define IS_REPORT_DUE(m) (isLinked[m] && isDue[m])
#define IS_EXPIRY_DUE (isServing && ticksLeft == 0 && !isExpired)
#define IS_CALM (!IS_REPORT_DUE(0) && !IS_REPORT_DUE(1))

proctype member(byte self; byte peer) {
  short reported;
end:
  do
  :: d_step { isOpen[self] -> request(self) }
  :: d_step { IS_REPORT_DUE(self) && !isExpired -> report(self) }
  :: d_step { isLinked[self] && !isExpired -> resume(self, peer) }
  :: d_step { isOpen[self] && !isDue[self] -> close(self) }
  :: d_step { isLinked[self] -> unlink(self); if :: KIND == HIDDEN -> unlink(peer) :: else fi }
  :: d_step { !isLinked[self] -> close(self); forget(self); isExcused = isExcused || self == current }   // a restart, a snapshot, read-only mode
  :: atomic {
      isServing && !isLinked[self] && !isExpired && (KIND != HIDDEN || self == 0 || isLinked[0]) ->
      d_step { join(self) };
      if
      :: isLinked[peer] -> d_step { resume(peer, self) }
      :: true
      fi;
      d_step { carry(self) }
    }
  od
}

init {
  atomic {
    isLinked[0] = true; isLinked[1] = true;
    isOpen[0] = true; isLast[0] = IS_VOUCHED; isExcused = ONLY == EARLY; lease[0] = THIRD;
    run member(0, 1); run member(1, 0)
  }
end:
  do
  :: d_step { IS_CALM && !IS_EXPIRY_DUE -> tick() }
  :: d_step { IS_CALM && IS_EXPIRY_DUE -> expire() }
  :: d_step { KIND == REMOVED && isServing -> isRemoved = true }
  :: d_step {
      isServing && !isExpired ->
      isServing = false; isLogging = true; epochQuiet = 0; unlink(0); unlink(1); owner = NOBODY; isOwnerUnheard = true;
      ticksLeft = loggedTimeout; isExtended = false; isCarried = false; isShortened = false;
      joinTicks = 0; hasJoined[0] = false; hasJoined[1] = false
    }
  :: atomic {
      !isServing ->
      isServing = true;
      if
      :: isLogging = true
      :: isLogging = false; isExcused = true; missedUnlogged[0] = true; missedUnlogged[1] = true
#ifndef WITHOUT_FORGET_WHEN_UNLOGGED
        // Each member will forget its silence before it can report any, and so needs no record. This only saves states.
        forget(0); forget(1); missedRecord[0] = false; missedRecord[1] = false
#endif
      fi
    }
  od
}

// check: -DTHIRD=1
// check: -DTHIRD=2
// rule: answer-within-lease -DTHIRD=1
// rule: extra-third -DTHIRD=2
// rule: carry-silence -DTHIRD=1
// rule: only-last-member -DTHIRD=1
// rule: forget-when-unlogged -DTHIRD=1
// rule: only-served-time -DTHIRD=1
// rule: only-unowned -DTHIRD=1
// rule: third-after-resumption -DTHIRD=2
// rule: activity-ends-silence -DTHIRD=1
//
// The life of one session in discrete time: leases, expiry, and the silence that a member carries to the next leader.
// The rules `answer-within-lease` and `extra-third` are in the server's requests/session-leases.ts and the core's
// session/session-tracker.ts. So is `only-unowned`. The other rules are in the core's session/silent-sessions.ts.
//
// Two members can have a connection of the session. The leader is a third party, and Zab is a correct log. There is no bound on the
// number of epochs, resumptions and restarts. The timeout is three times THIRD ticks.
//
// Not modelled: clocks that differ in speed, I/O threads, observer masters, and members of other releases. A report and its
// confirmation are one step, which gives the longest lease. A member with a link reports before the next tick, and the leader
// notices a lost link at once.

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
byte trust = TIMEOUT;        // ticks for which the client trusts its last answer on that connection
byte anyAnswer = TIMEOUT;    // the same for an answer on any connection
byte promised = TIMEOUT;     // ticks for which a confirmation has promised that the session lives
byte servedQuiet;            // ticks with a serving leader since the last report of activity
byte watchedQuiet;           // those during which `current` had a link, while nothing excused a full timeout or the extra third
byte epochQuiet;             // those under the present leader
bool isExcused;

inline own(m) { owner = m; isOwnerUnheard = false }

inline touch() {
  ticksLeft = TIMEOUT; isExtended = false; isCarried = false;
  promised = TIMEOUT; servedQuiet = 0; watchedQuiet = 0; epochQuiet = 0
}

inline endSilence(m) {
#ifndef WITHOUT_ACTIVITY_ENDS_SILENCE
  silence[m] = (silence[m] < 0 -> silence[m] : 0)
#else
  skip
#endif
}

// A request arrives, perhaps late on a connection that the client has abandoned. Without a lease it waits.
inline request(m) {
  isDue[m] = true;
  endSilence(m);
  if
#ifndef WITHOUT_ANSWER_WITHIN_LEASE
  :: lease[m] == 0
#endif
  :: else ->
    assert(!isExpired);   // Never two connected owners: the next owner can exist only after the expiry.
    anyAnswer = TIMEOUT;
    trust = (m == current -> TIMEOUT : trust)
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
  own(m); current = m; isExcused = !isLogging;
  touch();
  isOpen[m] = true; isDue[m] = false; lease[m] = THIRD; trust = TIMEOUT; anyAnswer = TIMEOUT;
  isLast[m] = true;
#ifndef WITHOUT_THIRD_AFTER_RESUMPTION
  silence[m] = -THIRD
#else
  silence[m] = 0
#endif
}

#ifndef WITHOUT_ONLY_UNOWNED
#define MAY_CARRY(m) (owner == NOBODY || (owner == m && !isOwnerUnheard))
#else
#define MAY_CARRY(m) true
#endif

// The member applies the leader's history. It then reports the silence; the leader may have seen a resumption since that history.
inline join(m) {
  isLinked[m] = true;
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
    own(m); ticksLeft = TIMEOUT - reported; isExtended = false; isCarried = true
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
  if :: isServing -> DOWN(ticksLeft); UP(servedQuiet, TIMEOUT) :: else fi;
  if :: isLinked[current] && !isExcused && !isExpired && (owner == NOBODY || !isOwnerUnheard) -> watchedQuiet++ :: else fi;
  if :: isServing && !isExpired -> epochQuiet++ :: else fi;
  // A dead session ends under one leader, however often its member rejoins.
  assert(epochQuiet <= TIMEOUT + 2 * THIRD);
  // A dead session ends, however often the leader changes.
  assert(watchedQuiet <= 2 * TIMEOUT)
}

inline expire() {
  if
#ifndef WITHOUT_EXTRA_THIRD
  :: !isExtended && isOwnerUnheard -> isExtended = true; ticksLeft = THIRD
#endif
  :: else ->
    isExpired = true;
    assert(promised == 0);                 // Every confirmed lease holds.
    assert(trust == 0);                    // The client no longer trusts its lock.
    assert(!isCarried || anyAnswer == 0);  // Carried time also respects the answers on abandoned connections.
    assert(servedQuiet == TIMEOUT);        // Time without a serving leader has not counted.
    if :: isLinked[0] -> close(0) :: else fi;
    if :: isLinked[1] -> close(1) :: else fi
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
  :: d_step { isLinked[self] -> isLinked[self] = false; isOwnerUnheard = isOwnerUnheard || owner == self }
  :: d_step { !isLinked[self] -> close(self); forget(self); isExcused = isExcused || self == current }   // a restart, or a snapshot
  :: atomic {
      isServing && !isLinked[self] && !isExpired ->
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
    isOpen[0] = true; isLast[0] = true; lease[0] = THIRD;
    run member(0, 1); run member(1, 0)
  }
end:
  do
  :: d_step { IS_CALM && !IS_EXPIRY_DUE -> tick() }
  :: d_step { IS_CALM && IS_EXPIRY_DUE -> expire() }
  :: d_step { isServing && !isExpired -> isServing = false; epochQuiet = 0; isLinked[0] = false; isLinked[1] = false; owner = NOBODY; isOwnerUnheard = true }
  :: atomic {
      !isServing ->
      isServing = true; ticksLeft = TIMEOUT; isExtended = false; isCarried = false;
      if
      :: isLogging = true
      :: isLogging = false; isExcused = true; missedUnlogged[0] = true; missedUnlogged[1] = true
      fi
    }
  od
}

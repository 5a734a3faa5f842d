// The requests of clients across resumptions of their sessions, lost links and changes of leader.
//
// check: -DREQUESTS=2 -DMOVES=1 -DEPOCHS=3 -DBREAKS=0 -DXIDS=2 -DMEMBERS=2
// check: -DREQUESTS=2 -DMOVES=1 -DEPOCHS=3 -DBREAKS=0 -DXIDS=1 -DMEMBERS=3
// check: -DREQUESTS=2 -DMOVES=2 -DEPOCHS=1 -DBREAKS=1 -DXIDS=1 -DMEMBERS=2
// check: -DREQUESTS=2 -DMOVES=1 -DEPOCHS=1 -DBREAKS=1 -DXIDS=1 -DMEMBERS=3
// rule: log-resumptions -DREQUESTS=2 -DMOVES=1 -DEPOCHS=2 -DBREAKS=0 -DXIDS=1 -DMEMBERS=2
// rule: close-at-resumption -DREQUESTS=2 -DMOVES=1 -DEPOCHS=2 -DBREAKS=0 -DXIDS=1 -DMEMBERS=2
// rule: forget-at-resumption -DREQUESTS=2 -DMOVES=1 -DEPOCHS=2 -DBREAKS=0 -DXIDS=1 -DMEMBERS=2
// rule: owner-only -DREQUESTS=2 -DMOVES=1 -DEPOCHS=1 -DBREAKS=0 -DXIDS=1 -DMEMBERS=2
// rule: holder-only -DREQUESTS=2 -DMOVES=1 -DEPOCHS=1 -DBREAKS=0 -DXIDS=1 -DMEMBERS=3
// rule: doubt-session-moved -DREQUESTS=2 -DMOVES=1 -DEPOCHS=1 -DBREAKS=0 -DXIDS=1 -DMEMBERS=2
// rule: resend-after-history -DREQUESTS=2 -DMOVES=1 -DEPOCHS=2 -DBREAKS=0 -DXIDS=1 -DMEMBERS=2
// rule: sync-before-resend -DREQUESTS=2 -DMOVES=1 -DEPOCHS=1 -DBREAKS=1 -DXIDS=1 -DMEMBERS=2
//
// Bounds: REQUESTS writes and syncs in all, MOVES resumptions, EPOCHS leaders, BREAKS links or connections that break within an epoch,
// and XIDS different xids, of which each request takes any. MEMBERS=2 has two followers; MEMBERS=3 adds an observer behind one of them.
// Two sessions begin on the same member. One of them moves, and the other stays on its connection.
//
// The assertions say that
// - each write takes effect at most once, and after all earlier writes of its connection (`execute`);
// - no write of an abandoned connection takes effect after the resumption (`execute`);
// - a write is answered only by its own transaction (`answer`);
// - a sync is answered only when the member has everything that was committed when the sync arrived (`releaseSync`).
//
// Zab is one correct log: the leader commits a request in the step in which it reads it, and a proposal that is never committed is a
// request that was lost. The model does not cover:
// - the leader's own clients, a deposed leader that still answers, and leaders of other releases;
// - the creation, closing and expiry of sessions, local sessions, leases, reads and watches;
// - a second observer or master, snapshots and restarts;
// - a leader that reads a member's old link after the member's new one;
// - liveness: nothing says that a request is ever answered.
//
// `unsent-is-unanswered` has no counterexample here. An unsent write belongs to a connection that no applied record has closed, so
// another transaction with its session and xid answers an older write, which is ahead in the queue, or is a SESSION_MOVED, which only
// raises a doubt. The code keeps the rule, because it also meets the transactions that this model leaves out, such as an expiry.

#define MASTER 1
#define OBSERVER 2
#define NOBODY 9

// Connection 0 belongs to the session that stays. The others belong to the one that moves, in the order of their handshakes.
#define CONNECTIONS (MOVES + 2)
#define isMoving(c) (c > 0)
#define LOG_MAX (2 * REQUESTS + MOVES)
#define LINK_MAX (3 * REQUESTS + MOVES)

mtype = { WRITE, SYNC, DOUBT, RESUME, MOVED, OPENING, OPEN, CLOSED };

typedef Connection {
  mtype state;
  byte server;
  byte resumedAt  // 1 + the length of the log after the leader has resumed the session for it; 0 until then
}

typedef Request {
  mtype kind;
  byte connection;
  byte xid;
  bool isWaiting;  // it is in its member's queue
  bool isSent;
  bool isDoubted;
  byte dueAt;      // 1 + the position in the log at which the leader has answered its sync, or that of its doubt; 0 if it has not
  byte floor;      // for assertions: the length of the log when a sync arrived
  bool isExecuted  // for assertions
}

// Members see only the kind, the session and the xid. `id` names the request, or the connection of a RESUME.
typedef Transaction { mtype kind; byte id }

Connection connections[CONNECTIONS];
Request requests[REQUESTS];
Transaction history[LOG_MAX];
byte connectionCount, requestCount, committed, breaks;
byte epoch = 1;

// The leader: the follower that owns the moving session, and for assertions the connection that has resumed it last.
byte owner = NOBODY;
byte current = 1;

// The master: the member that holds the moving session, which is the master itself or its observer.
byte holder = NOBODY;

// The members. A link carries a kind and an id towards the leader, or from the observer to its master.
chan link[MEMBERS] = [LINK_MAX] of { mtype, byte };
bool isAttached[MEMBERS] = true;
bool isSameEpoch[MEMBERS] = true;
byte applied[MEMBERS];
// A member takes no steps before it or its observer gets a client, because nobody could see them. It then catches up at once.
bool isUsed[MEMBERS];

// Temporary values within one step.
hidden byte i, j, n, id, found;
hidden mtype type;

#define memberOf(r) connections[requests[r].connection].server
#define waitsAt(r, m) (requests[r].isWaiting && memberOf(r) == m)
#define writeWaitsAt(r, m) (waitsAt(r, m) && requests[r].kind == WRITE)
#define txnMatchesRequest(r, s) (isMoving(requests[r].connection) == isMoving(requests[s].connection) && requests[r].xid == requests[s].xid)
#define available(m) (m == OBSERVER -> applied[MASTER] : committed)

// --- queues and connections --------------------------------------------------------------------

inline remove(r) {
  requests[r].isWaiting = false;
  requests[r].isSent = false;
  requests[r].isDoubted = false;
  requests[r].dueAt = 0;
  requests[r].floor = 0
}

inline send(m, r) {
  link[m] ! requests[r].kind, r;
  requests[r].isSent = true
}

inline drop(r) {
  connections[requests[r].connection].state = CLOSED;
  remove(r)
}

inline releaseSync(m, r) {
  assert(applied[m] >= requests[r].floor);
  remove(r)
}

// Closes the connections `j` of a member that meet the condition.
inline closeEach(m, condition) {
  for (j : 0 .. connectionCount - 1) {
    if
    :: connections[j].server == m && (condition) -> connections[j].state = CLOSED
    :: else
    fi
  }
  skip
}

// --- the leader (learner-requests.ts) ----------------------------------------------------------

inline commit(what, which) {
  history[committed].kind = what;
  history[committed].id = which;
  committed++
}

inline execute(r) {
  assert(!requests[r].isExecuted);
  assert(!isMoving(requests[r].connection) || requests[r].connection == current);
  for (i : 0 .. r) {
    assert(i == r || requests[i].kind != WRITE || requests[i].connection != requests[r].connection || requests[i].isExecuted)
  }
  requests[r].isExecuted = true;
  commit(WRITE, r)
}

inline serve(m) {
  link[m] ? type, id;
  if
  :: type == WRITE ->
    if
    :: isMoving(requests[id].connection) && owner == NOBODY -> owner = m
    :: else
    fi;
    if
#ifndef WITHOUT_OWNER_ONLY
    :: isMoving(requests[id].connection) && owner != m -> commit(MOVED, id)
#endif
    :: else -> execute(id)
    fi
  :: type == RESUME ->
    owner = m;
    current = id;
#ifndef WITHOUT_LOG_RESUMPTIONS
    commit(RESUME, id);
#endif
    connections[id].resumedAt = committed + 1
  :: (type == SYNC || type == DOUBT) && requests[id].isWaiting -> requests[id].dueAt = committed + 1
  :: else
  fi
}

// --- applying the log (unanswered-requests.ts, handshake.ts) -----------------------------------

inline applyResumption(m) {
#ifndef WITHOUT_CLOSE_AT_RESUMPTION
  closeEach(m, isMoving(j) && connections[j].resumedAt != 0 && connections[j].resumedAt <= applied[m] + 1);
#endif
#ifndef WITHOUT_FORGET_AT_RESUMPTION
  for (i : 0 .. REQUESTS - 1) {
    if
    :: writeWaitsAt(i, m) && isMoving(requests[i].connection) -> remove(i)
    :: else
    fi
  }
#endif
  skip
}

// Older writes that still wait are doubted ones, which did fail. A lost leader answers no syncs, so the write's commit does.
inline answer(m, r) {
  for (i : 0 .. r) {
    if
    :: i < r && writeWaitsAt(i, m) -> drop(i)
    :: waitsAt(i, m) && requests[i].kind == SYNC && !isAttached[m] -> releaseSync(m, i)
    :: else
    fi
  }
  assert(r == id);
  remove(r)
}

inline doubt(m, r) {
  if
  :: isAttached[m] && !requests[r].isDoubted -> link[m] ! DOUBT, r
  :: else
  fi;
  requests[r].isDoubted = true
}

// The candidate is the oldest write, except for doubted ones that do not match.
inline applyWrite(m) {
  found = NOBODY;
  for (i : 0 .. REQUESTS - 1) {
    if
    :: found == NOBODY && writeWaitsAt(i, m) && (!requests[i].isDoubted || txnMatchesRequest(i, id)) -> found = i
    :: else
    fi
  }
  if
  :: found == NOBODY || !txnMatchesRequest(found, id)
#ifndef WITHOUT_UNSENT_IS_UNANSWERED
  :: found != NOBODY && !requests[found].isSent
#endif
  :: else ->
    if
#ifndef WITHOUT_DOUBT_SESSION_MOVED
    :: type == MOVED -> doubt(m, found)
#endif
    :: else -> answer(m, found)
    fi
  fi
}

inline apply(m) {
  type = history[applied[m]].kind;
  id = history[applied[m]].id;
  if
  :: type == RESUME -> applyResumption(m)
  :: else -> applyWrite(m)
  fi;
  applied[m]++
}

// --- losing and finding a leader (retained-connections.ts, unanswered-requests.ts) -----------------

// Takes the requests that meet the condition, about `type` and `id`, off a link.
inline lose(m, condition) {
  for (n : 1 .. LINK_MAX) {
    if
    :: n == 1 -> found = len(link[m])
    :: else
    fi;
    if
    :: n <= found ->
      link[m] ? type, id;
      if
      :: condition
      :: else -> link[m] ! type, id
      fi
    :: else
    fi
  }
  skip
}

// The leader may still read the writes and resumptions on a follower's old link, but its answers to syncs no longer arrive.
inline detach(m) {
  isAttached[m] = !isUsed[m];
  closeEach(m, connections[j].state == OPENING);
  for (i : 0 .. REQUESTS - 1) {
    if
    :: waitsAt(i, m) -> requests[i].dueAt = 0
    :: else
    fi
  }
  lose(m, m == OBSERVER || type == SYNC || type == DOUBT)
}

inline detachObserver() {
#if MEMBERS > 2
  detach(OBSERVER);
  lose(MASTER, (type == SYNC || type == DOUBT) && memberOf(id) == OBSERVER);
#endif
  holder = (holder == OBSERVER -> MASTER : holder)
}

inline breakLink(m) {
  if
  :: m == OBSERVER -> detachObserver()
  :: m == MASTER -> detach(m); detachObserver(); holder = NOBODY
  :: else -> detach(m)
  fi
}

#ifdef WITHOUT_RESEND_AFTER_HISTORY
#define hasHistory(m) true
#else
#define hasHistory(m) (applied[m] == available(m))
#endif

// The answer to a sync shows that the leader has read all of the old link. The code asks only if a sent write is unanswered.
inline checkOldLink(m) {
  found = false;
#ifndef WITHOUT_SYNC_BEFORE_RESEND
  for (i : 0 .. REQUESTS - 1) {
    found = found || (writeWaitsAt(i, m) && requests[i].isSent && len(link[m]) > 0)
  }
#endif
  skip
}

inline attach(m) {
  // An observer cannot know what its previous master still forwards to the same leader.
  closeEach(m, m == OBSERVER && isSameEpoch[m]);
  isAttached[m] = true;
  isSameEpoch[m] = true;
  for (i : 0 .. REQUESTS - 1) {
    if
    :: waitsAt(i, m) && connections[requests[i].connection].state == OPEN -> requests[i].isDoubted = false; send(m, i)
    :: waitsAt(i, m) && connections[requests[i].connection].state != OPEN -> remove(i)
    :: else
    fi
  }
  skip
}

// --- the master (observer-master-service.ts) ----------------------------------------------------------

// The leader takes master and observer for one owner, so only the master notices a move between them.
inline forward() {
  link[OBSERVER] ? type, id;
  if
  :: type == RESUME -> holder = OBSERVER; closeEach(MASTER, isMoving(j)); link[MASTER] ! type, id
#ifndef WITHOUT_HOLDER_ONLY
  :: type != RESUME && isMoving(requests[id].connection) && holder == MASTER -> detachObserver()
#endif
  :: else -> link[MASTER] ! type, id
  fi
}

// --- clients -----------------------------------------------------------------------------------

inline use(m) {
  if
  :: m == OBSERVER && !isUsed[MASTER] -> isUsed[MASTER] = true; applied[MASTER] = committed
  :: else
  fi;
  applied[m] = (isUsed[m] -> applied[m] : available(m));
  isUsed[m] = true
}

inline resume(m) {
  use(m);
  closeEach(m, isMoving(j));
  holder = (m == MASTER -> MASTER : holder);
  connections[connectionCount].server = m;
  connections[connectionCount].state = OPENING;
  link[m] ! RESUME, connectionCount;
  connectionCount++
}

inline accept(c, what, number) {
  requests[requestCount].kind = what;
  requests[requestCount].connection = c;
  requests[requestCount].xid = number;
  requests[requestCount].isWaiting = true;
  requests[requestCount].floor = (what == SYNC -> committed : 0);
  if
  :: isAttached[connections[c].server] -> send(connections[c].server, requestCount)
  :: else
  fi;
  requestCount++
}

// --- the steps, which happen in any order ------------------------------------------------------

#define maySend(c) (connections[c].state == OPEN && requestCount < REQUESTS)
#define hasReached(m, position) (position != 0 && applied[m] + 1 >= position)

// Requests arrive for as long as the member keeps the connection open, also after the client has abandoned it.
proctype Client(byte c) {
end:
  do
  :: d_step { maySend(c) -> accept(c, WRITE, 1) }
  :: d_step { maySend(c) && XIDS > 1 -> accept(c, WRITE, 2) }
  :: d_step { maySend(c) -> accept(c, SYNC, 0) }
  :: d_step { connections[c].state == OPENING && hasReached(connections[c].server, connections[c].resumedAt) -> connections[c].state = OPEN }
  :: d_step { connections[c].state == OPEN && breaks < BREAKS -> breaks++; connections[c].state = CLOSED }
  od
}

// The leader's answer to a sync reaches the member behind the transactions that precede it.
proctype SyncAnswer(byte r) {
end:
  do
  :: d_step {
      hasReached(memberOf(r), requests[r].dueAt) ->
      if
      :: requests[r].kind == SYNC -> releaseSync(memberOf(r), r)
      :: else -> drop(r)
      fi
    }
  od
}

proctype Member(byte m) {
end:
  do
  :: d_step { isUsed[m] && applied[m] < available(m) -> apply(m) }
  :: d_step { m != OBSERVER && len(link[m]) > 0 -> serve(m) }
#if MEMBERS > 2
  :: d_step { m == OBSERVER && len(link[m]) > 0 -> forward() }
#endif
  :: d_step { isAttached[m] && (m != OBSERVER || isAttached[MASTER]) && connectionCount < CONNECTIONS -> resume(m) }
  :: d_step { isUsed[m] && isAttached[m] && breaks < BREAKS -> breaks++; breakLink(m) }
  // The leader never reads the rest of a broken link.
  :: d_step { !isAttached[m] && len(link[m]) > 0 -> lose(m, true) }
  :: d_step {
      !isAttached[m] && hasHistory(m) && (m != OBSERVER || isAttached[MASTER]) ->
      checkOldLink(m);
      if
      :: !found -> attach(m)
      :: else
      fi
    }
  od
}

hidden byte each;

inline changeLeader() {
  epoch++;
  owner = NOBODY;
  holder = NOBODY;
  for (each : 0 .. MEMBERS - 1) {
    detach(each);
    lose(each, true);
    isSameEpoch[each] = !isUsed[each]
  }
  skip
}

init {
  byte k;
  atomic {
    // Without an observer, the two followers are alike.
    if
    :: connections[0].server = 0
    :: MEMBERS > 2 -> connections[0].server = MASTER
    :: MEMBERS > 2 -> connections[0].server = OBSERVER
    fi;
    use(connections[0].server);
    for (k : 0 .. 1) {
      connections[k].server = connections[0].server;
      connections[k].state = OPEN;
      connections[k].resumedAt = 1
    }
    connectionCount = 2;
    owner = (connections[1].server == 0 -> 0 : MASTER);
    holder = (connections[1].server == OBSERVER -> OBSERVER : NOBODY);
    for (k : 0 .. CONNECTIONS - 1) { run Client(k) }
    for (k : 0 .. REQUESTS - 1) { run SyncAnswer(k) }
    for (k : 0 .. MEMBERS - 1) { run Member(k) }
  }
end:
  do
  :: d_step { epoch < EPOCHS -> changeLeader() }
  od
}

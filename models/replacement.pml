// A replaced machine that boots again: no leader begins an epoch without an acknowledged write.
//
// Zab is a correct log here. A history is a number of transactions, a write reaches a quorum in one step, and so does an election
// with its synchronisation. Voter 0 is dead at first. The operator then writes the node with its address, changes the list, starts
// the successor, and completes the node when that has the change. From the change of the list on, the old machine may take part in
// anything. Uncommitted writes, lost disks, other changes of the list and members that lack the rules are not modelled. The
// successor's new disk counts only once a leader has synchronised it: see disks.pml.
//
// A voter that has missed the node can learn the list in an election, and tell it to the old machine. That machine then looks
// like one that has moved with its disk, until a quorum without the successor has the completed node. The model assumes that the
// completion reaches such a quorum, and that no voter tells the list earlier. With EARLY_LEAK one may, and the rules do not suffice.
//
// check: -DN=5
// rule: replaced-machine-stays-out -DN=3
// rule: replaced-disk-stays-out -DN=5
// gap: -DN=5 -DEARLY_LEAK

// The machines are 0 to N. The last one is the old machine of voter 0.
#define OLD N
#define ID(m) (m == OLD -> 0 : m)
#define HAS(set, m) (((set) >> (m)) & 1)
#define SIZE(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3) + HAS(set, 4))
#define IS_QUORUM(set) (2 * SIZE(set) > N)
// The first two transactions. The third is the completion of the node or a write, and the fourth is the other one.
#define RECORDED 1
#define LISTED 2
#define TXNS_MAX 4

byte txns[N + 1];
byte acknowledged;
byte completed;  // the transaction that completes the node, or 0
byte told;       // machines that have learnt the list in an election
byte i, leader, ids, joined;

#define KNOWS_LIST(m) (txns[m] >= LISTED || HAS(told, m))
#ifdef WITHOUT_REPLACED_MACHINE_STAYS_OUT
#define ANSWERS_OLD(m) true
#else
// Replacements.whyFormerMachine
#define ANSWERS_OLD(m) (KNOWS_LIST(OLD) || txns[m] < RECORDED || !KNOWS_LIST(m))
#endif
#ifdef WITHOUT_REPLACED_DISK_STAYS_OUT
#define ACCEPTS_OLD true
#else
// replacedDiskRejection
#define ACCEPTS_OLD (completed == 0 || txns[leader] < completed || txns[OLD] >= LISTED)
#endif
#ifdef EARLY_LEAK
#define MAY_LEAK true
#else
#define MAY_LEAK (completed > 0)
#endif

// Chooses a leader, and any machines that may follow it, at most one for each id.
inline gather() {
  select(leader : 0 .. N);
  for (i : 0 .. N) {
    if
    :: (i == leader || txns[i] <= txns[leader]) && !HAS(ids, ID(i)) && (ID(i) != 0 || acknowledged >= LISTED) &&
       (i != OLD || leader == OLD || (ANSWERS_OLD(leader) && ACCEPTS_OLD)) && (leader != OLD || i == OLD || ANSWERS_OLD(i)) ->
      joined = joined | (1 << i);
      ids = ids | ((i == 0 && txns[0] == 0 -> 0 : 1) << ID(i))
    :: true
    fi
  }
}

active proctype ensemble() {
  do
  // An election, and perhaps one transaction in its epoch.
  :: atomic {
      gather();
      if
      :: HAS(joined, leader) && IS_QUORUM(ids) ->
        assert(txns[leader] >= acknowledged);
        if
        :: acknowledged < TXNS_MAX && completed == 0 && txns[0] >= LISTED && IS_QUORUM(ids & ~1) ->
          acknowledged++; completed = acknowledged
        :: acknowledged < TXNS_MAX -> acknowledged++
        :: true
        fi;
        for (i : 0 .. N) { txns[i] = (HAS(joined, i) -> acknowledged : txns[i]) }
      :: else
      fi;
      i = 0; leader = 0; ids = 0; joined = 0
    }
  // Voter `i` tells the list to another voter, or to the old machine.
  :: atomic {
      acknowledged >= LISTED;
      select(i : 1 .. N - 1);
      if
      :: KNOWS_LIST(i) && ANSWERS_OLD(i) && (txns[i] >= RECORDED || MAY_LEAK) -> told = told | (1 << OLD)
      :: told = told | (1 << i)
      fi;
      i = 0
    }
  od
}

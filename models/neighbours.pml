// Members among neighbours: no member with transactions gives them up for strangers that name their cluster ID, or for strangers that
// name none and have fewer than a quorum of the voters' addresses.
//
// A stranger always serves its own cluster, and may take the address of any absent voter. A member may decide for a stranger at any time,
// but serves the stranger's cluster only after it has joined it. Answers expire when an address changes hands. Disks without transactions,
// common transactions, and strangers that call a member are not modelled.
//
// check: -DN=3
// check: -DN=4
// rule: other-id-stays-out -DN=3
// rule: quorum-before-join -DN=3
// rule: votes-prove-nothing -DN=3

// Sets of voters are bit masks.
#define ONLY(s) (1 << (s))
#define HAS(set, s) (((set) >> (s)) & 1)
#define SIZE(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3) + HAS(set, 4))
#define IS_QUORUM(set) (2 * SIZE(set) > N)

#ifdef WITHOUT_QUORUM_BEFORE_JOIN
#define MAY_JOIN(s) (witnesses[s] != 0 && IS_QUORUM(witnesses[s] | ONLY(s)))
#else
#define MAY_JOIN(s) IS_QUORUM(witnesses[s])
#endif

#ifdef WITHOUT_OTHER_ID_STAYS_OUT
#define COUNTED taken
#else
#define COUNTED (hasIds -> 0 : taken)
#endif

#ifdef WITHOUT_VOTES_PROVE_NOTHING
#define SEEMS_TO_SERVE(s) HAS(COUNTED | decided, s)
#else
#define SEEMS_TO_SERVE(s) HAS(COUNTED, s)
#endif

bool hasIds;        // the strangers name their cluster ID
byte taken;         // voters at whose addresses a stranger answers
byte decided;       // members that have decided for a stranger
byte witnesses[N];  // for each member, the voters that it has seen serve the other cluster

init {
  byte s, peer;
  if :: hasIds = true :: hasIds = false fi;
  do
  :: atomic {
      select (s : 0 .. N - 1);
      select (peer : 0 .. N - 1);
      if
      :: hasIds || !IS_QUORUM(taken ^ ONLY(s)) ->
        // The address changes hands.
        taken = taken ^ ONLY(s);
        for (peer : 0 .. N - 1) { witnesses[peer] = witnesses[peer] & ~ONLY(s) }
      :: decided = decided ^ ONLY(s)
      :: peer != s ->
        // The member dials a voter's address.
        witnesses[s] = (SEEMS_TO_SERVE(peer) -> witnesses[s] | ONLY(peer) : witnesses[s] & ~ONLY(peer))
      fi;
      assert(!MAY_JOIN(s));
      s = 0; peer = 0
    }
  od
}

/*
 * What notice.pml and damage.pml share: logs, sets of members, and the safety properties.
 *
 * A log is a number with one hexadecimal digit for each entry, the first entry on the right. The
 * digit is the entry's term, plus CHANGE for a configuration entry. So 0x211 has two entries of
 * term 1 and one of term 2. A set of members has one bit for each.
 *
 * Hidden variables are not part of the state. Those in capitals are bounds, switches that remove a
 * guard (NO_...), and coverage probes (SAW_...). spin.ts sets them through SETUP, and prints them.
 */

#ifndef SETUP
#define SETUP skip
#endif

#define ENTRIES_MAX     4
#define ONES            4369    /* 0x1111 */
#define CHANGE          8
#define entry(l, i)     (((l) << 4 >> 4 * (i)) & 15)
#define termAt(l, i)    (entry(l, i) & 7)
#define placed(e, i)    ((e) << 4 * ((i) - 1))
#define upTo(l, i)      ((l) & ((1 << 4 * (i)) - 1))
#define length(l)       ((l > 0) + (l > 15) + (l > 255) + (l > 4095))
#define lastTerm(l)     termAt(l, length(l))
#define holds(l, part)  (upTo(l, length(part)) == part)
#define recency(l)      (8 * lastTerm(l) + length(l))          /* Raft section 5.4.1 */

#define only(m)         (1 << (m))
#define has(s, m)       ((s) >> (m) & 1)
#define size(s)         (has(s, 0) + has(s, 1) + has(s, 2) + has(s, 3) + has(s, 4))
#define isMajority(s, voters)  (2 * size((s) & (voters)) > size(voters))
#define everyone        (only(MEMBERS) - 1)

#define min(a, b)       ((a) < (b) -> (a) : (b))
#define max(a, b)       ((a) > (b) -> (a) : (b))
#define when(condition, action)  if :: condition -> action :: else fi
#define check(property, condition)  property = (condition); assert(property)

/* Sets x to any term, index or member that passes the test. */
#define option(k, limit, test)  :: d_step { k < limit && test(k) -> x = k }
#define pick(limit, test)  if option(0, limit, test) option(1, limit, test) \
  option(2, limit, test) option(3, limit, test) option(4, limit, test) fi
#define pickTerm(test)     pick(TERMS + 1, test)
#define pickIndex(test)    pick(ENTRIES_MAX + 1, test)
#define pickMember(test)   pick(MEMBERS, test)

hidden byte MEMBERS = 3;
hidden byte TERMS = 2;      /* at most 4 */
hidden byte PROPOSALS = 2;  /* in all, beside each term's first entry */

hidden byte electionSafety, leaderCompleteness, stateMachineSafety, freshRead;
hidden int i, n, later, part, group;    /* scratch, within one d_step */

/* What each term's leader has appended. Any prefix can arrive at any time, again, or never. */
int sent[5];
byte proposals;

/* For the properties: all that any member has committed, and how much of it before each term. */
int committed;
byte inherited[5];

inline noteLeader(l, t) {
  check(electionSafety, t > 1 && sent[t] == 0);
  check(leaderCompleteness, upTo(l, inherited[t]) == upTo(committed, inherited[t]))
}

inline noteCommit(l, index, t) {
  part = upTo(l, index);
  check(stateMachineSafety, holds(part, committed) || holds(committed, part));
  committed = max(committed, part);
  for (later : t + 1 .. TERMS) {
    check(leaderCompleteness, sent[later] == 0 || upTo(sent[later], index) == part);
    inherited[later] = max(inherited[later], index)
  }
  skip
}

/*
 * A follower commits on the leader's durable notice, while leaders and voters change and a client
 * reads. README.md maps each action to its function.
 *
 * At the start, member 0 leads term 1. Its first entry is applied everywhere, and is not shown.
 */
#include "logs.pml"

/* The voters go from OLD to NEW in CHANGES entries: 0, 1, or 2 with a joint configuration. */
hidden byte OLD = 7, NEW = 7, CHANGES;

hidden byte NO_LEADER_DISK, NO_QUORUM, NO_BOTH_HALVES, NO_FIRST_APPLIED, NO_CHANGE_APPLIED;
hidden byte NO_OWN_DISK, NO_ENTRY_TERM, NO_NOTICE_TERM;
hidden byte NO_READ_BOUND, NO_READ_HOLD, NO_READ_ROUND, NO_READ_QUORUM;
hidden byte NO_ONE_CHANGE, NO_CHANGE_HOLD, NO_CAMPAIGN_HOLD;
hidden byte SAW_FOLLOWER_FIRST, SAW_LATE_NOTICE, SAW_JOINT_NOTICE, SAW_NEW_VOTERS_ELECT;
hidden byte SAW_READ_ABOVE_COMMIT, SAW_DEPOSED_READ, SAW_OVERWRITE;

typedef Indexes { byte to[4] }

int entries[4], disk[4];    /* each member's log in memory, and on disk */
byte term[4] = 1;
byte newest = 1;            /* the last term that had a leader */
Indexes notice[5];          /* by term: the highest notice sent to each member */

/* Only a leader has these. A configuration is named by the number of changes before it. */
bool leads[4];
byte first[4], commit[4], noticed[4], config[4];
Indexes match[4];           /* the highest acknowledgement sent; it may be counted at any time */
byte witnesses[4];          /* the members that could confirm a stale read */

#define own             entries[m]
#define changes(l)      (((l) >> 3 & ONES) % 15)    /* the sum of the CHANGE bits */
#define incoming(c)     (c == 0 -> OLD : NEW)
#define outgoing(c)     (c == CHANGES -> NEW : OLD)
#define isQuorum(s, c)  (isMajority(s, incoming(c)) && isMajority(s, outgoing(c)))
#define isQuorumWith(f) (isMajority(only(m) | only(f), incoming(config[m])) && \
                         (NO_BOTH_HALVES || isMajority(only(m) | only(f), outgoing(config[m]))))
#define applicable      min(commit[m], match[m].to[m])
#define earlierChanges  changes(upTo(own, first[m]))
#define isFirstApplied  (applicable >= first[m] && config[m] >= earlierChanges)
#define isChangeApplied (config[m] == changes(own) || earlierChanges == changes(own))

inline follow(f, t) {
  term[f] = t;
  leads[f] = false; first[f] = 0; commit[f] = 0; noticed[f] = 0; config[f] = 0; witnesses[f] = 0;
  for (n : 0 .. 3) { match[f].to[n] = 0 }
  for (n : 1 .. t - 1) { when(!NO_NOTICE_TERM, notice[n].to[f] = 0) }
  skip
}

inline append(kind) {
  own = own | placed(term[m] + kind, length(own) + 1);
  sent[term[m]] = own
}

/* The set x votes, in one step. The candidate has applied all but y of the changes in its log. */
inline elect() {
  group = 0; part = 0;
  for (i : 0 .. MEMBERS - 1) {
    when(has(x, i) && disk[i] == entries[i] && recency(own) >= recency(disk[i]),
         group = group | only(i); part = max(part, term[i]))
  }
  later = changes(own) - y;
  if
  :: group == x && part < TERMS && later <= changes(committed) && isQuorum(x, later) ->
     newest = max(newest, part + 1);
     printf("%d is elected in term %d by set %d in configuration %d\n", m, newest, x, later);
     noteLeader(own, newest);
     for (i : 0 .. MEMBERS - 1) { when(has(x, i), follow(i, newest)) }
     leads[m] = true; config[m] = later;
     append(0);
     first[m] = length(own);
     when(later > 0 && later == CHANGES, SAW_NEW_VOTERS_ELECT = true)
  :: else
  fi
}

inline propose(kind) {
  proposals++;
  append(kind);
  printf("%d proposes: %x\n", m, own)
}

/* A message of term x: first the term, then one entry at a time. */
inline receive() {
  if
  :: term[m] < x -> follow(m, x)
  :: else ->
     n = 1;
     do :: entry(own, n) == entry(sent[x], n) -> n++ :: else -> break od;
     when(entry(own, n) != 0, SAW_OVERWRITE = true);
     own = upTo(sent[x], n)
  fi;
  printf("%d receives in term %d: %x\n", m, x, own)
}

/* One more entry reaches the disk, and is acknowledged. */
inline sync() {
  n = 1;
  do :: entry(disk[m], n) == entry(own, n) -> n++ :: else -> break od;
  disk[m] = upTo(own, n);
  for (i : 0 .. MEMBERS - 1) {
    when(leads[i] && term[i] == term[m] && termAt(own, n) == term[m], match[i].to[m] = n)
  }
  printf("%d syncs %x\n", m, disk[m])
}

inline commitByCount() {
  n = max(commit[m] + 1, first[m]);
  group = 0;
  for (i : 0 .. MEMBERS - 1) { when(match[m].to[i] >= n, group = group | only(i)) }
  when(isQuorum(group, config[m]),
       printf("%d commits %d\n", m, n); commit[m] = n; noteCommit(own, n, term[m]))
}

inline sendNotice() {
  n = (NO_LEADER_DISK -> length(own) : match[m].to[m]);
  if
  :: n > commit[m] && (NO_QUORUM || isQuorumWith(x)) &&
     (NO_FIRST_APPLIED || isFirstApplied) && (NO_CHANGE_APPLIED || isChangeApplied) ->
     printf("%d sends notice %d to %d\n", m, n, x);
     noticed[m] = n;
     when(NO_NOTICE_TERM || term[x] <= term[m], notice[term[m]].to[x] = n);
     when(CHANGES == 2 && config[m] == 1, SAW_JOINT_NOTICE = true)
  :: else
  fi
}

/* A notice of term x. One that the follower has kept is like one that arrives now. */
inline commitOnNotice() {
  n = min(notice[x].to[m], length(own));
  do :: !NO_OWN_DISK && upTo(disk[m], n) != upTo(own, n) -> n-- :: else -> break od;
  if
  :: NO_ENTRY_TERM || termAt(own, n) == term[m] ->
     printf("%d commits %d on a notice of term %d\n", m, n, x);
     when(n > length(committed),
          SAW_FOLLOWER_FIRST = true; when(x < newest, SAW_LATE_NOTICE = true));
     noteCommit(own, n, term[m])
  :: else
  fi
}

/* Only a read whose index is too low is remembered. A held read gets at least the first index. */
inline beginRead() {
  n = (NO_READ_BOUND -> commit[m] : max(commit[m], noticed[m]));
  when(n > commit[m] && n == length(committed), SAW_READ_ABOVE_COMMIT = true);
  when(!NO_READ_HOLD && commit[m] < first[m], n = first[m]);
  if
  :: n < length(committed) ->
     for (i : 0 .. MEMBERS - 1) { when(term[i] <= term[m], witnesses[m] = witnesses[m] | only(i)) }
     printf("%d gives a read index %d\n", m, n);
     when(term[m] < newest, SAW_DEPOSED_READ = true)
  :: else
  fi
}

/* A round confirms the read, or the member that forwarded it does. */
inline answerRead() {
  check(freshRead, !(NO_READ_ROUND || isQuorum(witnesses[m], config[m])));
  for (i : 0 .. MEMBERS - 1) {
    check(freshRead, !(i != m && has(witnesses[m], i) && (NO_READ_QUORUM || isQuorumWith(i))))
  }
  skip
}

proctype Member(byte m) {
  byte x, y;
end:
  do
  :: d_step { leads[m] && proposals < PROPOSALS -> propose(0) }
  :: d_step { leads[m] && proposals < PROPOSALS && changes(own) < CHANGES &&
              (NO_CHANGE_HOLD || isFirstApplied) && (NO_ONE_CHANGE || isChangeApplied) ->
              propose(CHANGE) }
  :: d_step { disk[m] != own -> sync() }
  :: d_step { leads[m] && commit[m] < length(own) -> commitByCount() }
  :: d_step { leads[m] && config[m] < changes(upTo(own, applicable)) ->
              config[m]++; printf("%d applies a change\n", m) }
  :: d_step { leads[m] && witnesses[m] == 0 -> beginRead() }
  :: d_step { witnesses[m] != 0 && (NO_READ_HOLD || commit[m] >= first[m]) -> answerRead() }
  :: d_step { leads[m] || disk[m] != own ->
              own = disk[m]; follow(m, term[m]); printf("%d restarts\n", m) }
#define isNews(t)    (t <= newest && t >= term[m] && !holds(own, sent[t]))
  :: atomic { pickTerm(isNews); d_step { receive(); x = 0 } }
#define isDue(f)     (leads[m] && f != m && commit[m] < length(own))
  :: atomic { pickMember(isDue); d_step { sendNotice(); x = 0 } }
#define hasNotice(t) (notice[t].to[m] > 0 && !leads[m] && t <= term[m])
  :: atomic { pickTerm(hasNotice); d_step { commitOnNotice(); x = 0 } }
#define mayVote(f)   (f != m && f < MEMBERS && term[f] < TERMS && disk[f] == entries[f])
#define ask(f)       if :: mayVote(f) -> x = x | only(f) :: true fi
  :: atomic {
       !leads[m] && term[m] < TERMS && disk[m] == own ->
       x = only(m); ask(0); ask(1); ask(2); ask(3);
       if
       :: true
       :: changes(own) > 0 -> y = 1
       :: changes(own) > 1 && NO_CAMPAIGN_HOLD -> y = 2
       fi;
       d_step { elect(); x = 0; y = 0 }
     }
  od
}

init {
  byte m;
  atomic {
    SETUP;
    assert(PROPOSALS + TERMS - 1 <= ENTRIES_MAX);
    leads[0] = true;
    for (m : 0 .. MEMBERS - 1) { run Member(m) }
  }
}

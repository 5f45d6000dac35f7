/*
 * Members lose records of their logs, and perhaps their term. They repair the log, vote, and are
 * trusted again. README.md maps each action to its function.
 *
 * At the start, member 0 leads term 1. Its first entry is applied everywhere, and is not shown.
 */
#include "logs.pml"

/* How often damage strikes, and which kinds there are beside the loss of the log's end. */
hidden byte DAMAGES = 1, LOST_TERMS, HOLES;
/* Further entries that every member has committed at the start. */
hidden byte SHARED;

hidden byte NO_CONDITIONAL, NO_UNANIMITY, NO_OWN_CONDITIONAL, NO_CANDIDATE_RULE, NO_SOLE_STOP;
hidden byte NO_DAMAGE_FLAG, NO_HELLO, NO_TRUST_READ, NO_HEARTBEAT_CHECK, NO_NOTICE_IGNORED;
hidden byte NO_TERM_COPY, NO_VOTE_COPY, NO_INQUIRY, NO_ALL_ANSWERS, NO_FRESH_ANSWERS, NO_ABSTENTION;
hidden byte NO_REPAIR_PAUSE, NO_MATCH_PROOF, NO_SURVEY_CUT, NO_END_CHECK, NO_EARLIER_DAMAGE;
hidden byte SAW_COMMIT_LOST, SAW_OLD_TAIL, SAW_UNANIMOUS, SAW_DAMAGED_LEADER, SAW_TRUST;
hidden byte SAW_TERM_LEARNED, SAW_REPAIR, SAW_ABANDON, SAW_TWO_DAMAGED;
hidden int kept, theirs;

typedef Indexes { byte to[5] }

int entries[5];
int replaced[5];            /* the log before its last truncation, which damage can bring back */
byte term[5] = 1;
bool hasVoted[5] = true;
byte votes[5], firmVotes[5];    /* of a candidate: all that were sent, and the unconditional ones */
bool leads[5];
byte leaderOf[5];           /* by term */
Indexes match[5];           /* of a leader: the highest acknowledgement sent */

byte damages;
byte damaged;               /* the members whose mayVote is false */
int sentBefore[5];          /* digit t: the length of sent[t] when the damaged member started */
byte awaited[5];            /* the members that have yet to report their term */
int salvage[5];             /* a log under repair, with 0 for each missing entry */
bool isComplete[5];

#define own           entries[m]
#define isLed         (leads[leaderOf[term[m]]] && term[leaderOf[term[m]]] == term[m])
#define isSettled     (term[m] == 1 || lastTerm(committed) >= term[m])
#define runs(f)       (awaited[f] == 0 && salvage[f] == 0)

inline stepDown(f) {
  leads[f] = false; votes[f] = 0; firmVotes[f] = 0;
  for (n : 0 .. MEMBERS - 1) { match[f].to[n] = 0 }
  skip
}

inline append() {
  own = own | placed(term[m], length(own) + 1);
  sent[term[m]] = own;
  match[m].to[m] = length(own)
}

inline campaign() {
  stepDown(m); term[m]++; hasVoted[m] = true;
  votes[m] = only(m);
  when(NO_OWN_CONDITIONAL || !has(damaged, m), firmVotes[m] = only(m));
  printf("%d campaigns in term %d\n", m, term[m])
}

inline vote() {
  stepDown(m); term[m] = term[x];
  hasVoted[m] = recency(entries[x]) >= recency(own);
  when(hasVoted[m], votes[x] = votes[x] | only(m));
  when(hasVoted[m] && (NO_CONDITIONAL || !has(damaged, m)), firmVotes[x] = firmVotes[x] | only(m));
  printf("%d answers candidate %d: %d\n", m, x, hasVoted[m])
}

#define hasWon  (votes[m] == everyone || NO_UNANIMITY && isMajority(votes[m], everyone) || \
                 isMajority(firmVotes[m], everyone) && (NO_CANDIDATE_RULE || has(firmVotes[m], m)))

inline lead() {
  printf("%d leads term %d\n", m, term[m]);
  when(!isMajority(firmVotes[m], everyone), SAW_UNANIMOUS = true);
  when(has(damaged, m), SAW_DAMAGED_LEADER = true);
  noteLeader(own, term[m]);
  stepDown(m); leads[m] = true; leaderOf[term[m]] = m;
  append()
}

/* One more entry of the leader of term x is stored and acknowledged. */
inline receive() {
  stepDown(m);
  when(term[m] < x, term[m] = x; hasVoted[m] = false);
  n = 1;
  do :: entry(own, n) == entry(sent[x], n) -> n++ :: else -> break od;
  when(entry(own, n) != 0 && damages < DAMAGES, replaced[m] = own);
  own = upTo(sent[x], n);
  for (i : 0 .. MEMBERS - 1) {
    when(leads[i] && term[i] == x, match[i].to[m] = max(match[i].to[m], n))
  }
  printf("%d receives in term %d: %x\n", m, x, own)
}

/* The leader commits entry x. Heartbeats then pass that on. */
inline commitByCount() {
  group = 0;
  for (i : 0 .. MEMBERS - 1) { when(match[m].to[i] >= x, group = group | only(i)) }
  if
  :: isMajority(group, everyone) ->
     printf("%d commits %d\n", m, x);
     noteCommit(own, x, term[m]);
     for (i : 0 .. MEMBERS - 1) {
       n = min(x, match[m].to[i]); n = min(n, length(entries[i]));
       when(runs(i) && term[i] == term[m] &&
            (NO_HEARTBEAT_CHECK || !has(damaged, i) || termAt(entries[i], n) == term[i]),
            check(stateMachineSafety, upTo(entries[i], n) == upTo(own, n)))
     }
  :: else
  fi
}

/* A majority confirms a read. notice.pml checks that it covers the commits up to its term. */
inline answerRead() {
  group = 0;
  for (i : 0 .. MEMBERS - 1) { when(runs(i) && term[i] <= term[m], group = group | only(i)) }
  check(freshRead, !isMajority(group, everyone) || lastTerm(committed) <= term[m])
}

/*
 * The records from entry x + 1 on are bad, or those since the last truncation. If `resume` is set,
 * the entries from there on are intact, except for `tail` of them at the end.
 */
inline damage() {
  kept = (revives -> replaced[m] : upTo(own, x));
  printf("%d is damaged: %x is left of %x, resume %d, tail %d, forgets %d\n",
         m, kept, own, resume, tail, forgets);
  when(holds(own, committed) && !holds(kept, committed), SAW_COMMIT_LOST = true);
  when(revives, SAW_OLD_TAIL = true);
  when(damaged & ~only(m), SAW_TWO_DAMAGED = true);
  if
  :: resume ->
     part = upTo(kept, resume - 1);
     when(!NO_SURVEY_CUT && lastTerm(part) != termAt(own, resume) && !holds(committed, part),
          part = 0);
     salvage[m] = part + upTo(own, length(own) - tail) - upTo(own, resume - 1);
     isComplete[m] = (NO_END_CHECK || !tail) && (NO_EARLIER_DAMAGE || !has(damaged, m))
  :: else
  fi;
  own = kept;
  when(forgets || NO_TERM_COPY && !resume, term[m] = max(1, lastTerm(own)));
  when(forgets || (NO_TERM_COPY || NO_VOTE_COPY) && !resume, hasVoted[m] = false);
  when(forgets && !NO_INQUIRY, awaited[m] = everyone - only(m));
  stepDown(m); damaged = damaged | only(m); damages++;
  sentBefore[m] = 0;
  for (n : 1 .. TERMS) { sentBefore[m] = sentBefore[m] | placed(length(sent[n]), n) }
  for (i : 0 .. MEMBERS - 1) { when(i == m || damages == DAMAGES, replaced[i] = 0) }
  skip
}

inline hearTerm() {
  when(!NO_FRESH_ANSWERS && term[x] > term[m], term[m] = term[x]; SAW_TERM_LEARNED = true);
  awaited[m] = (NO_ALL_ANSWERS -> 0 : awaited[m] - only(x));
  hasVoted[m] = !NO_ABSTENTION;
  printf("%d hears the term of %d\n", m, x)
}

inline trust() {
  damaged = damaged & ~only(m); sentBefore[m] = 0;
  printf("%d is trusted\n", m)
}

/* Member x supplies the first missing entry, n. With none missing, the repair ends. */
inline repair() {
  theirs = (salvage[x] -> salvage[x] : entries[x]);
  kept = salvage[m];
  n = 1;
  do :: entry(kept, n) != 0 -> n++ :: else -> break od;
  if
  :: n > length(kept) ->
     when(!holds(own, kept), own = kept);
     printf("%d has repaired %x\n", m, own);
     when(isComplete[m], trust(); SAW_REPAIR = true);
     salvage[m] = 0; isComplete[m] = false
  :: else ->
     later = n;
     do :: entry(kept, later) == 0 -> later++ :: else -> break od;
     group = NO_MATCH_PROOF || entry(kept, n - 1) == entry(kept, later);
     for (i : later .. length(kept)) { when(entry(theirs, i) == entry(kept, i), group = true) }
     when(group && entry(theirs, n) >= entry(kept, n - 1) && entry(theirs, n) <= entry(kept, later),
          salvage[m] = kept | placed(entry(theirs, n), n); printf("%d fetches from %d\n", m, x))
  fi
}

/* Any entry that was appended after the member's start may carry its hello. */
inline regainTrust() {
  n = length(own);
  do :: upTo(own, n) != upTo(committed, n) -> n-- :: else -> break od;
  when((NO_HELLO || n > entry(sentBefore[m], termAt(own, n))) &&
       (NO_TRUST_READ || isLed && isSettled && n == length(committed)),
       trust(); SAW_TRUST = true)
}

/*
 * The assumption: a second member is damaged only if an intact member holds its whole log and every
 * member knows its term, or if all damage is in the middle of logs.
 */
#define covers(f)   (f != m && !has(damaged, f) && holds(entries[f], own))
#define knowTerms   (awaited[0] + awaited[1] + awaited[2] == 0)
#define isCovered   (knowTerms && (covers(0) || covers(1) || covers(2)))
#define isWhole(f)  (!has(damaged, f) || isComplete[f])
#define isInMiddle  (resume && !tail && isWhole(0) && isWhole(1) && isWhole(2))
#define isTolerated ((damaged & ~only(m)) == 0 || isCovered || isInMiddle)

proctype Member(byte m) {
  byte x, resume;
  bit revives, tail, forgets;
end:
  do
  :: d_step { runs(m) && term[m] < TERMS && (NO_SOLE_STOP || MEMBERS > 1 || !damaged) ->
              campaign() }
#define asks(f)     (votes[f] && runs(m) && (term[f] > term[m] || term[f] == term[m] && !hasVoted[m]))
  :: atomic { pickMember(asks); d_step { vote(); x = 0 } }
  :: d_step { votes[m] && hasWon -> lead() }
  :: d_step { leads[m] && proposals < PROPOSALS ->
              proposals++; append(); printf("%d proposes: %x\n", m, own) }
#define isNews(t)   (t >= term[m] && runs(m) && !holds(own, sent[t]))
  :: atomic { pickTerm(isNews); d_step { receive(); x = 0 } }
#define isOwn(k)    (leads[m] && termAt(own, k) == term[m])
  :: atomic { pickIndex(isOwn); d_step { commitByCount(); x = 0 } }
  :: d_step { MEMBERS <= 3 && runs(m) && leaderOf[term[m]] != m && lastTerm(own) == term[m] &&
              isSettled && (NO_NOTICE_IGNORED || !has(damaged, m)) ->
              printf("%d commits on a notice\n", m); noteCommit(own, length(own), term[m]) }
  :: d_step { leads[m] -> answerRead() }
#define mayKeep(k)  (damages < DAMAGES && runs(m) && k <= length(own))
  :: atomic {
       pickIndex(mayKeep);
       if :: true :: replaced[m] && upTo(replaced[m] ^ own, x + 1) -> revives = true fi;
       if
       :: true
       :: LOST_TERMS -> forgets = true
       :: HOLES && x + 2 <= length(own) ->
          resume = x + 2;
          if :: true :: resume < length(own) -> tail = 1 fi
       fi;
       d_step { when(isTolerated, damage()); x = 0; resume = 0; revives = 0; tail = 0; forgets = 0 }
     }
#define isAwaited(f) has(awaited[m], f)
  :: atomic { pickMember(isAwaited); d_step { hearTerm(); x = 0 } }
#define isPeer(f)   (salvage[m] && f != m)
  :: atomic { pickMember(isPeer); d_step { repair(); x = 0 } }
#define wasLed(t)   (salvage[m] && (NO_REPAIR_PAUSE || sent[t] && t >= term[m] && leaderOf[t] != m))
  :: atomic { pickTerm(wasLed); d_step {
       salvage[m] = 0; isComplete[m] = false; SAW_ABANDON = true; x = 0;
       printf("%d abandons its repair\n", m) } }
  :: d_step { has(damaged, m) && runs(m) -> regainTrust() }
  :: d_step { has(damaged, m) && runs(m) && NO_DAMAGE_FLAG -> stepDown(m); trust() }
  od
}

init {
  byte m;
  atomic {
    SETUP;
    assert(SHARED + PROPOSALS + TERMS - 1 <= ENTRIES_MAX);
    leads[0] = true; sent[1] = upTo(ONES, SHARED); noteCommit(sent[1], SHARED, 1);
    for (m : 0 .. MEMBERS - 1) { own = sent[1]; match[0].to[m] = SHARED; run Member(m) }
  }
}

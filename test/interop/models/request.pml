/*
 * The life of a request that its caller gives up. docs/internals/late-requests.md has the rules.
 *
 * One program uses one key. It sends each request to either of two members, and may give it up and
 * go on. Each member forwards its commands in order, with any delay. That delay stands for a cut,
 * a resend to a new leader, and slow peer traffic. The log is one atomic step, as Raft promises.
 *
 * Time is abstract: a caller gives up only after LATE_MS, so whatever it has given up is late.
 *
 * Choose the program with -DMUTEX, -DVALUE or -DQUEUE. Each -DNO_... removes one rule.
 * With -DPATIENT it never gives up, and must never be refused, while a neighbour writes values or
 * takes other holds under the same key. -DSTRICT is the option late-requests=strict.
 * With -DSEEN the leader learns of each caller that has gone; otherwise it may not.
 * With -DAGED a late request is doubted by its age, as in Redis.
 */

#ifndef REQUESTS
#define REQUESTS 4
#endif

mtype = { Acquire, Release, Put, Enter, CleanUp };

chan socket[2] = [REQUESTS] of { byte };             /* not read yet: the member is frozen */
chan forwarded[2] = [REQUESTS] of { mtype, byte };

mtype kind[REQUESTS + 1];
bool isGivenUp[REQUESTS + 1];
byte seen[REQUESTS + 1];    /* the member's applied index at the arrival */
byte wrote[REQUESTS + 1];   /* the mod revision of the key that a Lock call created */
byte answered;
bool isRefused;

byte index;
byte changedAt[2];          /* the last change of the key through each member */
byte neighbourAt[2];        /* the same for the neighbour's changes */
byte key;                   /* 0: absent */
byte modRevision;

byte belief;                /* what the program knows the key to be; 0: it relies on nothing */

#ifdef AGED
#define isDoubted isLate
#else
#define isDoubted hasDeparted
#endif
#define isOvertaken (changedAt[1 - m] > seen[r])

inline change(value) {
  key = value;
  modRevision = index;
  changedAt[m] = index
}

inline apply() {
  index++;
  isVoid = false;
#if defined(STRICT)
  isVoid = command != CleanUp && isLate && (isOvertaken || neighbourAt[1 - m] > seen[r]);
#elif !defined(NO_OVERTAKING)
  isVoid = isLate && (
    (isDoubted && command == Release && key != 0 && isOvertaken) ||
    (hasDeparted && command == Put && isOvertaken) ||
    (hasDeparted && (command == Acquire || command == Enter) && key == 0));
#endif
#ifdef PATIENT
  assert(!isVoid);
#endif
  if
  :: isVoid
  :: !isVoid && command == Put -> change(r)
  :: !isVoid && command == Release -> change(0)
  :: !isVoid && command == Acquire && key == 0 -> change(1)
  :: !isVoid && command == Acquire && key != 0 ->
#ifndef NO_CONFIRMATION
     changedAt[m] = index;
#endif
     skip
  :: !isVoid && command == Enter && key == 0 -> change(1); wrote[r] = index
  :: !isVoid && command == Enter && key != 0 ->
#ifndef NO_REWRITE
     change(1);
#endif
     skip
  :: command == CleanUp ->
     if
#ifndef NO_CONDITION
     :: modRevision != wrote[r]
#endif
     :: else -> change(0)
     fi
  fi;
  assert(belief == 0 || key == belief);
  if
  :: command != CleanUp && !isGivenUp[r] -> answered = r; isRefused = isVoid
  :: command == Enter && isGivenUp[r] && wrote[r] != 0 -> forwarded[m] ! CleanUp, r
  :: else
  fi
}

active [2] proctype Member() {
  byte m = _pid;
  byte r;
  mtype command;
  bool isLate, isVoid, hasDeparted;
end:
  do
  :: atomic {
       socket[m] ? r;
#ifdef NO_BACKDATING
       seen[r] = index;
#endif
       forwarded[m] ! kind[r], r;
       r = 0
     }
  :: atomic {
       forwarded[m] ? command, r;
       if
       /* Withdrawn, or timed out before it was sent. */
       :: command != CleanUp && isGivenUp[r]
       :: isLate = true; hasDeparted = isGivenUp[r]; apply()
#ifndef SEEN
       :: isGivenUp[r] -> isLate = true; apply()
#endif
       :: !isGivenUp[r] -> isLate = false; apply()
       fi;
       r = 0; command = 0; isLate = false; isVoid = false; hasDeparted = false
     }
  od
}

active proctype Program() {
  byte r;
  for (r : 1 .. REQUESTS) {
    atomic {
      belief = 0;
      if
#if defined(MUTEX)
      :: kind[r] = Acquire
      :: kind[r] = Release
#elif defined(QUEUE)
      :: kind[r] = Enter
      :: r > 1 && !isGivenUp[r - 1] -> kind[r] = Release
#elif defined(VALUE)
      :: kind[r] = Put
#endif
      fi;
      seen[r] = index;
      if
      :: socket[0] ! r
      :: socket[1] ! r
      fi
    }
    atomic {
      if
#ifndef PATIENT
      :: answered != r -> isGivenUp[r] = true
#endif
      :: answered == r && (isRefused || kind[r] == Release)
      :: answered == r && !isRefused && kind[r] != Release -> belief = (kind[r] == Put -> r : 1)
      fi;
      assert(belief == 0 || key == belief)
    }
  }
}

#ifdef PATIENT
active [2] proctype Neighbour() {
  atomic { index++; neighbourAt[_pid % 2] = index }
}
#endif

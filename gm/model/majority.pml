/* Majority commit (GM12 to GM17, MR19, MR20) for one queue on three nodes. See README.md.
 *
 * Bounds: FAILURES, MESSAGES (at most 3). Options: ALL (a queue without slack or quorum), LATE,
 * POWER, and one of DAMAGE and STALE. Each M_ switch breaks one rule. REACH=n fails when a master
 * confirms after the event that MARK(n) describes. */

#ifndef FAILURES
#define FAILURES 1
#endif
#ifndef MESSAGES
#define MESSAGES 1
#endif
#ifndef REACH
#define REACH 0
#endif
#define EPOCHS (FAILURES + 1)
#define NOBODY 3
#define UNRECORDED 9

#ifdef ALL
#define QUORUM 1
#define WANTED(n) 0
#else
#define QUORUM 2
#define WANTED(n) ((n) == 3)
#endif

/* A set of nodes is a bit mask. So is a log: each new entry takes the next higher bit. */
#define BIT(k) (1 << (k))
#define IN(k, set) (((set) >> (k)) & 1)
#define COUNT(set) (IN(0, set) + IN(1, set) + IN(2, set))
#define FIRST(entries) ((entries) & -(entries))
#define HAS(a, b) (((b) & ~(a)) == 0)
#define PREFIX(a, b) (HAS(b, a) && ((a) == (b) || FIRST((a) ^ (b)) > (a)))
/* The number of messages in a log. Entries that start epochs do not count. */
#define LENGTH(a) (((a) & messages) == 0 -> 0 : (((a) & messages) == FIRST((a) & messages) -> 1 : \
  (((a) & messages) == messages -> published : 2)))
#define MIN(a, b) ((a) < (b) -> (a) : (b))
#define EACH(i) for (i : 0 .. 2)

/* The directory. Every node that is not in sync has a former replica: a complete one, a damaged
 * one, or else an outdated one. `current` are the nodes that have seen the latest revision. */
byte epoch, master, in_sync = 7, joining, complete, damaged, slack = WANTED(3);
byte common_below[3] = UNRECORDED;
byte current = 7;
#define ELECTORS (in_sync | complete)

/* A node: its role and epoch in the last view that it saw, and its replica. */
#define OUT 0
#define JOINING 1
#define MIRROR 2
#define MASTER 3
byte role[3] = MIRROR, seen[3];
byte log[3], applied[3], disk[3];

/* An epoch's master. `sent` and `commit` outlast it, as frames in flight or at a relay do. */
typedef Epoch {
  byte members, view_slack;      /* its view: the live in-sync members and the slack */
  bool has_former;               /* its view lists a complete former replica */
  bool started;
  byte answered, predecessor;    /* GM15: who answered; the previous master, if it did */
  byte base, sent, commit, kept; /* its log: to the epoch entry, all, committed, persisted */
  byte got[3], stored[3]         /* reports; before the start, `got` holds the answers */
}
Epoch ep[EPOCHS];
#define E ep[seen[k]]
#define USABLE MIN(E.view_slack, WANTED(COUNT(E.members)))
#define LEADS(k) (role[k] == MASTER && IN(k, current) && ep[seen[k]].started)

/* Bounds and history, which the protocol does not read. */
byte next_entry = 1, messages, published, failures;
byte confirmed, committed, elected_in;
bool bad_disk;
#if REACH
bool marked;
#define MARK(n, condition) marked = marked || (REACH == n && (condition))
#else
#define MARK(n, condition) skip
#endif

/* The properties. A variable for each puts its name in spin's report. */
hidden byte one_history, master_has_all, elector_bound, spare_elector, no_divergence, kept_prefix;
#define CHECK(property, condition) property = (condition); assert(property)

byte k, j; /* the parameters of a step */
hidden byte i, t, u, v, best;

/* --- views ------------------------------------------------------------------------------------ */

inline learn(n) {
  t = (role[n] == MASTER && ep[seen[n]].started && seen[n] + 1 == epoch);
  u = (role[n] == OUT || seen[n] != epoch);
  role[n] = (master == n -> MASTER : (IN(n, in_sync) -> MIRROR : IN(n, joining)));
  seen[n] = (role[n] == OUT -> 0 : epoch);
  current = current | BIT(n);
  if
  :: role[n] == OUT -> log[n] = applied[n]
  :: role[n] == MIRROR -> applied[n] = log[n] /* GM14 */
  :: role[n] == MASTER ->
    ep[epoch].members = in_sync;
    ep[epoch].view_slack = slack;
    ep[epoch].has_former = (complete != 0)
  :: else
  fi;
  if
  :: u && role[n] >= MIRROR && !ep[epoch].started -> /* GM15 */
    ep[epoch].answered = ep[epoch].answered | BIT(n);
    ep[epoch].got[n] = log[n];
    ep[epoch].predecessor = ep[epoch].predecessor | (t << n)
  :: else
  fi
}

/* The master changed the view. Until it sees that, it does no more than it may afterwards. */
inline changed_by_master() {
  current = 0;
  learn(k)
}

inline leave_in_sync(set) {
  complete = complete | (in_sync & (set));
  in_sync = in_sync & ~(set);
  current = 0
}

/* MR19 */
inline call_election() {
  leave_in_sync(7);
  joining = 0;
  master = NOBODY;
  epoch++
}

/* The memberships of `set` end. If the master's does, `j` succeeds it or an election begins. */
#define SUCCESSOR_OK(set) \
  (master != NOBODY && IN(master, set) && COUNT(in_sync & ~(set)) > slack \
   -> IN(j, in_sync & ~(set)) : j == 0)
inline end_memberships(set) {
  failures++;
  leave_in_sync(set);
  joining = joining & ~(set);
  if
  :: master == NOBODY || !IN(master, set)
  :: else ->
    if
    :: COUNT(in_sync) > slack -> master = j; epoch++
    :: else -> call_election()
    fi
  fi
}

inline restart(n) {
  role[n] = OUT;
  seen[n] = 0;
  log[n] = disk[n];
  applied[n] = disk[n]
}

/* GM17 */
inline demote() {
  failures++;
  leave_in_sync(BIT(k));
  joining = joining | BIT(k);
  if
  :: slack == 0 && COUNT(in_sync) >= 2 -> complete = complete & ~BIT(k)
  :: else
  fi
}

/* --- the log ---------------------------------------------------------------------------------- */

inline append() {
  log[k] = log[k] | next_entry;
  E.sent = log[k];
  next_entry = (next_entry << 1) & 255
}

/* GM13, GM14: the next entry of the epoch's log arrives, by any route. */
inline receive() {
  t = FIRST(E.sent & ~log[k]);
  u = log[k] & E.sent;
  if
  :: HAS(u, applied[k]) ->
    log[k] = u | t;
    applied[k] = (role[k] == MIRROR -> log[k] : applied[k])
  :: else -> /* diverged: it can only be rebuilt */
    CHECK(no_divergence, !IN(k, in_sync));
    MARK(6, true);
    joining = joining & ~BIT(k);
    role[k] = OUT;
    seen[k] = 0;
    log[k] = applied[k]
  fi
}

/* GM12: what all members but USABLE have, according to the master's `got` or `stored`. */
#define OF(reports, n) (IN(n, E.members) -> E.reports[n] : 255)
#ifdef M_COMMIT_FEW
#define ALL_BUT_ONE(a, b, c) (a | b | c)
#else
#define ALL_BUT_ONE(a, b, c) (a & b | a & c | b & c)
#endif
#define AGREED(r) \
  (USABLE -> ALL_BUT_ONE(OF(r, 0), OF(r, 1), OF(r, 2)) : OF(r, 0) & OF(r, 1) & OF(r, 2))

inline commit_entries() {
  t = AGREED(got);
  E.commit = E.commit | t;
  applied[k] = applied[k] | t;
  if
  :: seen[k] >= elected_in ->
    CHECK(one_history, PREFIX(committed, t) || PREFIX(t, committed));
    committed = committed | t
  :: else
  fi
}

inline apply_committed() {
  applied[k] = applied[k] | (log[k] & E.commit)
}

inline keep_entries() {
  t = AGREED(stored) & E.commit;
  MARK(1, (t & messages & ~E.kept & ~disk[k]) != 0);
  E.kept = E.kept | t
}

/* --- a new master ----------------------------------------------------------------------------- */

/* MR20 */
inline record_start(length) {
#ifndef M_NO_RECORD
  EACH(i) {
    common_below[i] = (IN(i, in_sync) -> UNRECORDED : MIN(common_below[i], length))
  }
#endif
  skip
}

inline start_epoch() {
  append();
  E.base = log[k];
  E.started = true;
  E.answered = 0;
  E.predecessor = 0;
  EACH(i) { E.got[i] = 0 };
  skip
}

/* GM15. With j == 1 the answers of members that have left the view since are used too. */
#define ANSWERS (j == 1 -> E.answered : E.answered & E.members)
#if defined(M_TAKEOVER_FEW)
#define ENOUGH_ANSWERS HAS(ANSWERS, E.members)
#elif defined(M_TAKEOVER_SILENT)
#define ENOUGH_ANSWERS (COUNT(ANSWERS) > E.view_slack)
#else
#define ENOUGH_ANSWERS (COUNT(ANSWERS) > E.view_slack && HAS(ANSWERS, E.members))
#endif
inline take_over() {
  best = log[k];
  EACH(i) {
    best = (IN(i, ANSWERS) && E.got[i] > best -> E.got[i] : best)
  }
  MARK(2, LENGTH(best) > LENGTH(log[k]) && E.predecessor == 0);
  MARK(3, !HAS(ANSWERS, E.members));
  log[k] = best;
  if
  :: E.members != 7 -> v = LENGTH(best); record_start(v)
  :: else
  fi;
  start_epoch()
}

/* MR19. `k` wins, and the nodes that offer are `k` and those that `j` selects. */
#define OFFERS (BIT(k) | (j & 1) << ((k + 1) % 3) | (j >> 1) << ((k + 2) % 3))
#if defined(M_ELECT_FEW)
#define ENOUGH_OFFERS true
#elif defined(STALE)
#define ENOUGH_OFFERS (COUNT(OFFERS) > slack && OFFERS == complete)
#else
#define ENOUGH_OFFERS (COUNT(OFFERS) > slack)
#endif
#define BEATS(n) (!IN(n, OFFERS) || role[n] == OUT && LENGTH(applied[n]) <= LENGTH(applied[k]))
inline elect() {
  MARK(4, slack == 1 && OFFERS != 7 && confirmed != 0 && !HAS(disk[(k + 1) % 3], confirmed));
  v = LENGTH(applied[k]);
#ifndef M_NO_INHERIT
  v = MIN(v, common_below[k]); /* the winner's own history may have diverged there */
#endif
  master = k;
  in_sync = BIT(k);
  complete = complete & ~BIT(k);
  record_start(v);
  elected_in = epoch;
  committed = 0;
  changed_by_master();
  start_epoch()
}

/* --- joining, and changing the slack ---------------------------------------------------------- */

/* MR20: whether master `m` lets former replica `n` keep its log. */
#define KEEPS_LOG(n, m) (!IN(n, in_sync | joining | damaged) && \
  LENGTH(applied[n]) <= common_below[n] && LENGTH(applied[n]) <= LENGTH(ep[seen[m]].commit))

/* Entries that start epochs are not stored, so `j` takes those of the master's log. */
inline align(a) {
  t = 0;
  do
  :: HAS(t, a & messages) -> break
  :: else -> t = t | FIRST(E.commit & ~t)
  od;
  a = t
}

inline catch_up_in_place() {
  CHECK(kept_prefix, PREFIX(applied[j] & messages, E.commit & messages));
  MARK(5, LENGTH(applied[j]) > 0 && common_below[j] != UNRECORDED);
  align(applied[j]);
  align(disk[j]);
  log[j] = applied[j];
  joining = joining | BIT(j);
  role[j] = JOINING;
  seen[j] = epoch
}

/* GM16. An admission that raises the slack needs only a member that has the epoch entry. */
#ifdef M_ADMIT_UNCOUNTED
#define UNCOUNTED true
#else
#define UNCOUNTED (WANTED(COUNT(in_sync) + 1) > slack)
#endif
#ifdef M_ADMIT_UNMATCHED
#define NEEDS_LOG (UNCOUNTED -> 0 : E.commit)
#else
#define NEEDS_LOG (UNCOUNTED -> E.base : E.commit)
#endif
#define NEEDS_DISK (UNCOUNTED -> 0 : E.kept)
#define MAY_ADMIT (LEADS(k) && j < 3 && !IN(j, in_sync) && (UNCOUNTED || HAS(E.kept, E.base)))

/* A rebuilt replica has the least that its admission requires. Until then its old files stay. */
inline rebuild() {
  log[j] = (UNCOUNTED -> E.base : E.commit);
  disk[j] = NEEDS_DISK;
  applied[j] = disk[j];
  role[j] = JOINING;
  seen[j] = epoch
}

inline admit() {
  MARK(7, UNCOUNTED && !HAS(disk[j], confirmed));
  in_sync = in_sync | BIT(j);
  joining = joining & ~BIT(j);
  complete = complete & ~BIT(j);
  damaged = damaged & ~BIT(j);
  common_below[j] = UNRECORDED;
#ifndef M_NO_RAISE
  slack = (WANTED(COUNT(in_sync)) > slack -> WANTED(COUNT(in_sync)) : slack);
#endif
  changed_by_master()
}

#define SATISFIES(n) (!IN(n, in_sync) || \
  HAS(E.got[n], E.base | E.commit) && HAS(E.stored[n], E.base | E.kept))
#ifdef M_LOWER_EARLY
#define MAY_LOWER true
#else
#define MAY_LOWER (SATISFIES(0) && SATISFIES(1) && SATISFIES(2))
#endif
inline lower() {
  MARK(8, confirmed == 0);
  slack = WANTED(COUNT(in_sync));
#ifndef M_LOWER_KEEPS_FORMERS
  complete = 0;
#endif
  changed_by_master()
}

/* MR16. While the slack is too high, only lowering it outdates the former replicas. */
#ifdef M_OUTDATE_EARLY
#define MAY_OUTDATE true
#else
#define MAY_OUTDATE (slack <= WANTED(COUNT(in_sync)))
#endif

/* --- after each step -------------------------------------------------------------------------- */

/* Reports are available at once. With LATE the master acts on them at any later time, and a joining
 * member learns late what is committed. */
inline report() {
  EACH(k) {
    if
    :: role[k] != OUT && E.started && HAS(log[k], E.base) ->
      E.got[k] = log[k];
      E.stored[k] = (HAS(disk[k], E.base) -> disk[k] : 0)
    :: else
    fi
  }
#ifndef LATE
  EACH(k) {
    if
    :: role[k] == MASTER && E.started -> commit_entries(); keep_entries()
    :: else
    fi
  }
  EACH(k) {
    if
    :: role[k] == JOINING -> apply_committed()
    :: else
    fi
  }
#endif
}

/* MR16, MR18 */
#ifdef M_CONFIRM_WITH_FORMER
#define MAY_CONFIRM (COUNT(E.members) >= QUORUM)
#else
#define MAY_CONFIRM (COUNT(E.members) >= QUORUM && !E.has_former)
#endif
inline confirm() {
  EACH(k) {
    if
    :: role[k] == MASTER && E.started && MAY_CONFIRM ->
      t = E.kept & messages;
      CHECK(one_history, PREFIX(confirmed, t) || PREFIX(t, confirmed));
#if REACH
      assert(!(marked && seen[k] == epoch && HAS(E.kept, E.base) && t != 0));
#endif
      confirmed = confirmed | t
    :: else
    fi
  }
}

inline check() {
  assert(epoch < EPOCHS && next_entry != 0); /* bounds of the model */
  t = 0;
  EACH(i) {
    t = t + (IN(i, ELECTORS) && !HAS(disk[i], confirmed))
  }
#ifdef STALE
  CHECK(elector_bound, t <= slack + bad_disk);
#else
  CHECK(elector_bound, t <= slack);
#endif
#ifndef ALL
  CHECK(spare_elector, COUNT(ELECTORS) + bad_disk >= slack + 2);
#endif
  if
  :: master != NOBODY && ep[epoch].started ->
    CHECK(master_has_all, PREFIX(confirmed, ep[epoch].sent & messages));
    CHECK(master_has_all, PREFIX(committed, ep[epoch].sent));
    EACH(i) { CHECK(no_divergence, !IN(i, in_sync) || PREFIX(log[i], ep[epoch].sent)) }
  :: else
  fi
}

/* Clears what no step can read any more, so that equivalent states are stored once. */
#define THERE(n, e) (role[n] != OUT && seen[n] == e)
#define LED_BY(n, e) (role[n] == MASTER && seen[n] == e)
inline forget() {
  for (u : 0 .. epoch - 1) {
    if
    :: !LED_BY(0, u) && !LED_BY(1, u) && !LED_BY(2, u) ->
      ep[u].members = 0; ep[u].view_slack = 0; ep[u].has_former = false; ep[u].started = false;
      ep[u].answered = 0; ep[u].predecessor = 0; ep[u].base = 0; ep[u].kept = 0;
      EACH(i) { ep[u].got[i] = 0; ep[u].stored[i] = 0 }
      if
      :: !THERE(0, u) && !THERE(1, u) && !THERE(2, u) -> ep[u].sent = 0; ep[u].commit = 0
      :: else
      fi
    :: else
    fi
  }
  EACH(i) { /* only a master acts on the rest of a view */
    t = (master == i -> MASTER : (IN(i, in_sync) -> MIRROR : IN(i, joining)));
    current = current | (t == role[i] && t != MASTER && (t == OUT || seen[i] == epoch)) << i
  }
  k = 0;
  j = 0
}

/* --- the steps -------------------------------------------------------------------------------- */

/* Nodes 1 and 2 are interchangeable until the first failure. */
#define MAY_FAIL (failures < FAILURES && (failures > 0 || k != 2))
#define NO_STEP else -> k = 0; j = 0; goto end

init {
  d_step { role[0] = MASTER; ep[0].started = true; learn(0) };
  skip;
end:
  do
  :: atomic {
    if :: k = 0 :: k = 1 :: k = 2 fi;
    if
    :: d_step { !IN(k, current) -> learn(k) }
    :: d_step {
      role[k] == MASTER && E.started && published < MESSAGES ->
      published++; messages = messages | next_entry; append()
    }
    :: d_step { role[k] != OUT && role[k] != MASTER && !HAS(log[k], E.sent) -> receive() }
    :: d_step { disk[k] != applied[k] -> disk[k] = applied[k] }
#ifdef LATE
    :: d_step { role[k] == JOINING && !HAS(applied[k], log[k] & E.commit) -> apply_committed() }
    :: d_step { role[k] == MASTER && E.started && E.commit != E.sent -> commit_entries() }
    :: d_step { role[k] == MASTER && E.started && E.kept != E.commit -> keep_entries() }
#endif
    :: d_step {
      role[k] == MASTER && IN(k, current) && !E.started && COUNT(in_sync) <= slack ->
      call_election()
    }
    :: d_step {
      LEADS(k) && COUNT(in_sync) >= QUORUM && slack > WANTED(COUNT(in_sync)) && MAY_LOWER ->
      lower()
    }
    :: d_step {
      LEADS(k) && COUNT(in_sync) >= QUORUM && complete != 0 && MAY_OUTDATE ->
      complete = 0; changed_by_master()
    }
    :: role[k] == MASTER && !E.started && (E.members == 7 || IN(k, current)) ->
      if :: j = 0 :: j = 1 fi;
      if
      :: d_step { (E.predecessor & ANSWERS) != 0 || ENOUGH_ANSWERS -> take_over() }
      :: NO_STEP
      fi
    :: master == NOBODY && IN(k, complete) && role[k] == OUT ->
      if :: j = 0 :: j = 1 :: j = 2 :: j = 3 fi;
      if
      :: d_step {
        HAS(complete, OFFERS) && ENOUGH_OFFERS && BEATS(0) && BEATS(1) && BEATS(2) -> elect()
      }
      :: NO_STEP
      fi
    :: LEADS(k) && in_sync != 7 ->
      if :: j = (k + 1) % 3 :: j = (k + 2) % 3 fi;
      if
      :: d_step { role[j] == OUT && KEEPS_LOG(j, k) -> catch_up_in_place() }
      :: d_step { MAY_ADMIT && role[j] == OUT -> rebuild(); admit() }
      :: d_step {
        MAY_ADMIT && IN(j, joining) && THERE(j, epoch) && HAS(log[j], NEEDS_LOG) &&
        HAS(disk[j], NEEDS_DISK) -> admit()
      }
      :: NO_STEP
      fi
    :: d_step { MAY_FAIL && IN(k, in_sync) && k != master -> demote() }
    :: d_step { /* a graceful transfer */
      MAY_FAIL && IN(k, in_sync) && k != master -> failures++; master = k; epoch++; current = 0
    }
#ifdef POWER
    :: d_step { MAY_FAIL && k == 0 -> end_memberships(7); EACH(i) { restart(i) }; skip }
#endif
    :: MAY_FAIL ->
      if :: j = 0 :: j = 1 :: j = 2 fi;
      if
      :: d_step { SUCCESSOR_OK(BIT(k)) -> end_memberships(BIT(k)); restart(k) }
      :: d_step { /* declared down, but still running */
        SUCCESSOR_OK(BIT(k)) && IN(k, in_sync | joining) -> end_memberships(BIT(k))
      }
#if defined(DAMAGE) || defined(STALE)
      :: d_step {
        SUCCESSOR_OK(BIT(k)) && !bad_disk ->
        bad_disk = true; end_memberships(BIT(k)); disk[k] = 0; restart(k);
#ifdef DAMAGE
        complete = complete & ~BIT(k); damaged = damaged | BIT(k)
#endif
      }
#endif
      :: NO_STEP
      fi
    :: NO_STEP
    fi;
    d_step { report(); confirm(); check(); forget() }
  }
  od
}

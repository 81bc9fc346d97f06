/* maintenance.h - the decisions of `raftctl maintain`: facts in, the next act out.
 *
 * The caller looks at the cluster, asks for an act, carries it out, and looks again. An act that
 * has failed is asked for again, because the facts have not changed. docs/design/maintenance.md has
 * the rules M1 to M18.
 *
 * Pure. Threads: any. Ownership: plain data. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_RULES_MAINTENANCE_H
#define RAFTD_RAFTCTL_MAINTAIN_RULES_MAINTENANCE_H

#include "raftctl/maintain/rules/exec_proof.h"
#include "raftctl/maintain/rules/obstacle.h"

enum maintenance_phase {
    MAINTENANCE_WAITING,    /* for its turn */
    MAINTENANCE_EMPTYING,   /* with the permit */
    MAINTENANCE_RETREATING, /* it undoes that */
    MAINTENANCE_RESCUING,   /* it takes back what no other member has kept */
    MAINTENANCE_WORKING,    /* the command has run. This phase needs no facts about the cluster */
    MAINTENANCE_RETURNING,
};

enum maintenance_permit { MAINTENANCE_FREE, MAINTENANCE_OWN, MAINTENANCE_TAKEN };
/* Would the other voters write without this member? */
enum maintenance_quorum { MAINTENANCE_NEEDED, MAINTENANCE_IN_DOUBT, MAINTENANCE_SPARE };
/* The worst state among the locks of this member. One that cannot move is an obstacle instead. */
enum maintenance_locks { MAINTENANCE_CLEAR, MAINTENANCE_MOVING, MAINTENANCE_LOST };

struct maintenance_facts {
    bool is_late;    /* --wait-timeout has passed, or in a rescue, --timeout */
    bool is_overdue; /* --wait-timeout also ends an attempt that has begun */
    bool must_end;   /* after a signal, or an error that will not pass */
    bool succeeded;  /* the last act */
    bool was_killed; /* its program */
    bool shuts_down; /* a shutdown of the host is scheduled or under way */
    bool is_down;    /* its raftd does not answer */
    bool is_drained; /* false if raftd does not answer */
    bool
        is_check_old; /* seconds have passed since the standing checks, or on the way back since --check */
    bool lacks_peers;        /* it is one of fewer than three voters */
    uint32_t risks;          /* quorum_risks_of_stop() */
    bool has_awaited_steady; /* OBSTACLE_UNSTEADY was first found 5 minutes ago */

    bool is_current; /* a linearizable read has succeeded. Otherwise the rest is not known */
    bool can_write, leads;
    bool other_is_drained;  /* another member has a drained contestant */
    bool is_in_lines;       /* in all that the record names */
    bool has_heir;          /* another voter has one of its applications */
    enum exec_verdict exec; /* on those, by duties.h */
    enum maintenance_permit permit;
    enum maintenance_quorum quorum;
    enum maintenance_locks locks;
    uint32_t obstacles; /* of those locks and applications, and after a close look, of the host */
    bool lacks_clients; /* after a close look: see absence.h */
};

enum maintenance_act {
    MAINTENANCE_LOOK, /* again, at once */
    /* It waits */
    MAINTENANCE_AWAIT_RAFTD,
    MAINTENANCE_AWAIT_PERMIT,
    MAINTENANCE_AWAIT_QUORUM,
    MAINTENANCE_AWAIT_UNDRAIN, /* of another member */
    MAINTENANCE_AWAIT_STANDBY,
    MAINTENANCE_AWAIT_JOB,
    MAINTENANCE_AWAIT_HOST,
    MAINTENANCE_AWAIT_MOVES,
    MAINTENANCE_AWAIT_EXEC,
    MAINTENANCE_AWAIT_LINES,
    MAINTENANCE_AWAIT_CLIENTS,
    /* It changes something */
    MAINTENANCE_TAKE, /* stores the record, and then writes the permit */
    MAINTENANCE_DRAIN,
    MAINTENANCE_HAND_OVER,
    MAINTENANCE_TAKE_LEAD,
    /* Waits for a hand-over that is under way, and writes the permit again. From now on, only voters
     * with that entry count */
    MAINTENANCE_CONFIRM,
    MAINTENANCE_RUN,
    MAINTENANCE_REBOOT,
    MAINTENANCE_CHECK,
    MAINTENANCE_UNDRAIN,
    MAINTENANCE_RECLAIM,  /* asks for the lost locks, and pauses */
    MAINTENANCE_RETURN,   /* the permit */
    MAINTENANCE_BACK_OFF, /* deletes the record, and pauses */
    /* It ends */
    MAINTENANCE_REFUSE,  /* no wait would help */
    MAINTENANCE_GIVE_UP, /* before the work, and nothing has changed */
    MAINTENANCE_ABANDON, /* raftd does not answer, so the permit may stay */
    MAINTENANCE_FAIL_LOST,
    MAINTENANCE_FAIL_COMMAND,
    MAINTENANCE_LEAVE_OPEN,    /* for work by hand */
    MAINTENANCE_LEAVE_TO_BOOT, /* the next boot ends it */
    MAINTENANCE_FINISH,
    MAINTENANCE_ACTS,
};

/* Set the first nine, and zero the others. */
struct maintenance {
    bool force, has_command, reboots, has_check;
    bool is_resumed;   /* an earlier command has left a record */
    bool was_drained;  /* before the maintenance. In the record */
    bool stays;        /* a boot does not end it. In the record */
    bool is_by_hand;   /* only undrain ends it. In the record */
    bool is_untouched; /* no work has begun in this maintenance. In the record */

    enum maintenance_phase phase;
    enum maintenance_act last;
    bool has_handed_over, is_confirmed, has_run, has_passed_check;
    bool has_rechecked; /* an old check, since the last wait. So slow steps cause no loop */
    bool tries_exec;    /* here, because that of the leader has not lasted */
    bool waives_exec;   /* it has not lasted here either */
    bool lacks_reboot;  /* systemd has refused it */
};

enum maintenance_act maintenance_next(struct maintenance *m, const struct maintenance_facts *f);
/* Some facts take long to find. Does the next act depend on them? */
bool maintenance_needs_close_look(struct maintenance m, const struct maintenance_facts *f);
/* The set of all that are in the way now, also of those that --force passes. */
uint32_t maintenance_obstacles(const struct maintenance *m, const struct maintenance_facts *f);
/* Is a record left over, although the member has neither the permit nor its drain? */
bool maintenance_has_ended(const struct maintenance_facts *f);
/* For a record that is found when raftd starts. False: there is nothing to do. */
bool maintenance_after_boot(struct maintenance *m, bool is_new_boot);

#endif

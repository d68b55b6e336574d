/* replica: one stream, decided by Raft, over a log and the WAL.
 *
 * What stands above it sees propose, committed and truncated, and a role. Today each stream has one
 * voter: its commit index is what its own WAL has made durable, once an entry of the current term is (R2). More voters
 * change nothing in this header: entries carry term and index, the first entry of each stream is its configuration with
 * two voter sets (R5), commit and role come as events.
 *
 * A cnk_replica_shard owns one shard's WAL port and every replica on it. All functions are for the shard's thread (the
 * opening thread before the loops run). Formats stand in config.c. */
#ifndef CNK_REPLICA_REPLICA_H
#define CNK_REPLICA_REPLICA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <chronik/io.h>
#include <chronik/raft.h>

#include "platform/base/bytes.h"
#include "platform/base/list.h"
#include "platform/base/uuid.h"
#include "platform/base/map.h"
#include "storage/log/leap.h"
#include "storage/log/log.h"
#include "storage/record/batch.h"
#include "storage/tier/tier.h"
#include "storage/wal/wal.h"

typedef struct cnk_replica cnk_replica;
typedef struct cnk_replica_shard cnk_replica_shard;

#define CNK_REPLICA_VOTERS_MAX 15
#define CNK_REPLICA_COMMAND_BYTES_MAX (8u << 20)

/* A voter is a node and its data directory (R4). */
typedef struct cnk_voter {
    int32_t node;
    cnk_uuid directory;
} cnk_voter;
typedef struct cnk_voters {
    uint8_t count;
    cnk_voter voter[CNK_REPLICA_VOTERS_MAX];
} cnk_voters;
typedef struct cnk_replica_config {
    cnk_voters old, new_; /* old empty: no change of voters is under way */
    cnk_voters learners;  /* get everything, and count for nothing */
} cnk_replica_config;

typedef enum cnk_replica_role {
    CNK_ROLE_OFFLINE = 0, /* cannot vote: another directory's, or damaged */
    CNK_ROLE_FOLLOWER,
    CNK_ROLE_ELECTED, /* leads, but has committed nothing in its term yet (R7) */
    CNK_ROLE_LEADER
} cnk_replica_role;

typedef enum cnk_replica_difference {
    CNK_DIFFERS_IN_TAIL,      /* a term was used twice, and its entries here are truncated */
    CNK_DIFFERS_FROM_VOTER,   /* its vote does not count */
    CNK_DIFFERS_FROM_LEADER,  /* it is not followed */
    CNK_DIFFERS_FROM_MAJORITY /* that leader stays in office, so this replica has to be replaced */
} cnk_replica_difference;

/* The shard a stream belongs to. */
size_t cnk_replica_shard_of(uint64_t stream, size_t shard_count);

/* ---- the shard -------------------------------------------------------------------------------------------------- */

typedef struct cnk_replica_shard_options {
    const chronik_io *io;
    const chronik_loop *loop;
    cnk_wal *wal;
    cnk_tier *tier; /* where sealed WAL files go; NULL: nowhere. Drained before the shard is closed */
    cnk_voter self;
    cnk_log_shard log; /* its settings; the counters are the shard's */
    void (*fenced)(void *arg, const chronik_error *why);
    void (*writable)(void *arg);      /* appends and proposals may work again after EAGAIN or ENOSPC */
    void (*committed_end)(void *arg); /* all `committed` calls of one completion have been made */
    void (*sealed)(void *arg, uint32_t file_seq);
    /* A message for another member (message->to), which may be lost. What an APPEND carries is asked for when it can be taken:
     * cnk_replica_sent. NULL: no group has other members. */
    void (*send)(void *arg, cnk_replica *replica, const chronik_raft_message *message);
    /* The member needs entries that have left this node's log. Told again and again until it has them. NULL: nobody wants to know. */
    void (*behind)(void *arg, cnk_replica *replica, uint64_t member);
    /* A member for whom that was so has answered an APPEND, after the replica has looked at it. */
    void (*answered)(void *arg, cnk_replica *replica, const chronik_raft_message *reply);
    /* The replica leads, and has a message from a node that is no member, such as an observer's reply. May be NULL. */
    void (*observed)(void *arg, cnk_replica *replica, const chronik_raft_message *message);
    /* A replica was unsure (unsure.c), and does not wait for all voters any longer. NULL: nobody wants to know. */
    void (*impatient)(void *arg);
    /* Records, commands or committed entries have been truncated, since the leader lacks them. `committed` counts the entries that were
     * known as committed before this start, and `end_offset` is the log's former end. May be NULL. */
    void (*gave_up)(void *arg, cnk_replica *replica, uint64_t committed, int64_t end_offset);
    /* The message's sender has a log that contradicts this replica's. The call must not free the replica. May be NULL. */
    void (*differs)(void *arg, cnk_replica *replica, cnk_replica_difference what, const chronik_raft_message *message);
    void (*woken)(void *arg, cnk_replica *replica); /* its group sleeps no more. May be NULL */
    /* May states have the tags of terms? NULL: no. */
    bool (*saves_tags)(void *arg);
    /* May deleted entries stay for the member on this node? For the own node: is there room for them? NULL: none stay. */
    bool (*may_spare)(void *arg, int32_t node);
    const struct cnk_run_clock *clock; /* of the ticks; NULL: the loop's clock */
    uint32_t tick_ms;                  /* 0: CNK_REPLICA_TICK_MS */
    uint16_t sleep_ticks; /* that a group of several is idle before it sleeps. 0: CNK_REPLICA_SLEEP_TICKS */
    bool joins;           /* a recovered stream whose members are others may yet let this node in */
    void *arg;
} cnk_replica_shard_options;

int cnk_replica_shard_open(const cnk_replica_shard_options *options, cnk_replica_shard **ret_shard);
void cnk_replica_shard_drain(cnk_replica_shard *shard, void (*drained)(void *arg, int code), void *arg);
/* After drained: frees every replica and closes the port. NULL-safe. */
void cnk_replica_shard_close(cnk_replica_shard *shard);
#define CNK_REPLICA_TICK_MS 50 /* where the options say 0 */
#define CNK_REPLICA_SLEEP_TICKS 200
uint32_t cnk_replica_message_bytes(
    const cnk_replica_shard *shard); /* of entries in one APPEND, but for one entry that is larger */
cnk_wal_port *cnk_replica_shard_port(cnk_replica_shard *shard);
uint32_t cnk_replica_shard_producers(const cnk_replica_shard *shard);

/* ---- replicas --------------------------------------------------------------------------------------------------- */

typedef struct cnk_replica_events {
    /* Entries up to the index are committed, and the log's high watermark says so. */
    void (*committed)(void *arg, cnk_replica *replica, uint64_t commit_index);
    /* Entries above the index are gone; whoever waits for them must be told. */
    void (*truncated)(void *arg, cnk_replica *replica, uint64_t last_index_kept);
    void (*role)(void *arg, cnk_replica *replica, cnk_replica_role role, uint32_t term);
    /* A state machine over the stream's COMMAND entries; all NULL: none. `apply` is called for committed entries, in
     * order, once each since the snapshot. At recovery `command` is there and apply may fail (ENOMEM, ECORRUPT); later
     * it is NULL where the bytes have left memory, and apply must not fail: who proposes prepares. `snapshot` appends
     * the machine's state as of the last applied entry. */
    int (*apply)(void *arg, cnk_replica *replica, uint64_t index, const uint8_t *command, size_t len);
    int (*snapshot)(void *arg, cnk_writer *out);
    int (*restore)(void *arg, const uint8_t *state, size_t len, uint64_t applied_index);
    /* In a group of several, for a machine: a command of another leader is about to be appended; `apply` comes when it is committed. An
     * error keeps it out. The other: commands above the index are gone, and what comes in their place follows. */
    int (*received)(void *arg, cnk_replica *replica, uint64_t index, const uint8_t *command, size_t len);
    void (*taken_back)(void *arg, cnk_replica *replica, uint64_t last_index_kept);
    /* Does anything on this follower wait for commits? If not, the leader may tell of them later. NULL: yes. */
    bool (*has_readers)(void *arg);
    void (*blocked)(void *arg, cnk_replica *replica); /* it has become so (blocked.h); may be NULL */
    /* Entries up to the index are about to be committed. An error puts that off until Raft's next step, so it must not fail for
     * commands that were proposed here. May be NULL. */
    int (*committing)(void *arg, uint64_t commit_index);
} cnk_replica_events;

/* Takes a recovered stream. Blocks (it may read a configuration or commands). No event but restore and apply is
 * called. ECORRUPT: damaged, err says how. */
int cnk_replica_recover(cnk_replica_shard *shard, cnk_wal_stream *stream, const cnk_replica_events *events, void *arg,
                        chronik_error *err, cnk_replica **ret_replica);

/* Another owner's from now on, who gets the events. */
void cnk_replica_adopt(cnk_replica *replica, const cnk_replica_events *events, void *arg);

/* A new stream: appends INIT. EEXIST, and what the WAL says. */
int cnk_replica_create(cnk_replica_shard *shard, uint64_t stream, const cnk_replica_events *events, void *arg,
                       chronik_error *err, cnk_replica **ret_replica);

/* A new stream of several founders, who all say the same: its first entry. Else cnk_replica_start makes one with this node alone.
 * Also before every further start, until it is durable. term: from 1 on. */
int cnk_replica_found(cnk_replica *replica, const cnk_voters *founders, uint32_t term);

/* Starts to take part. A new stream gets its configuration: this node as the only voter. A sole voter votes for itself
 * in a new term above `term_floor`, and appends its LEADER entry (R13); `role` follows, LEADER when that is committed.
 * EAGAIN, ENOSPC, ENOMEM: nothing is half done, call again. EINVAL: the role is OFFLINE. ECORRUPT: it is damaged. */
int cnk_replica_start(cnk_replica *replica, uint32_t term_floor, chronik_error *err);

/* ---- groups of several voters --------------------------------------------------------------------------------------
 *
 * A member is named by the first 8 bytes of its directory's id. Of a received APPEND each entry's `data` is a cnk_replica_entry. */

typedef struct cnk_replica_entry {
    cnk_wal_entry entry;
    cnk_wal_payload payload;
} cnk_replica_entry;

uint64_t cnk_replica_member(const cnk_voter *voter);
/* 0, or:
 *  EAGAIN, ENOSPC    there is no room for what it brings: again after `writable`
 *  EPROTO            see chronik_raft_step
 *  ENOTLEADER        the message is lost: the replica is not ready, or the logs have diverged
 *  ENOTFOUND         it is taken, and shows that its sender has lost what it acknowledged
 *  others            what it brings could not be taken; for the other members that is a crash */
int cnk_replica_receive(cnk_replica *replica, const chronik_raft_message *message);
/* Adds the tags of its terms to an APPEND that the caller has made. Messages given to `send` have them. */
void cnk_replica_stamp(const cnk_replica *replica, chronik_raft_message *message);
/* What was sent to the member may be lost. */
void cnk_replica_unreachable(cnk_replica *replica, uint64_t member);
/* Lets the leader's group sleep without the member, until that is heard again. */
void cnk_replica_silent(cnk_replica *replica, uint64_t member);
void cnk_replica_shard_unreachable(cnk_replica_shard *shard, uint64_t member); /* of every group */
/* The member's process has ended: where it led, somebody else soon stands for election. */
void cnk_replica_shard_gone(cnk_replica_shard *shard, uint64_t member);
/* Groups that sleep have nobody but the caller to tell them of other nodes. The member has been silent for an election timeout: to be told
 * again and again; `first`: it was heard until now. */
void cnk_replica_shard_silent(cnk_replica_shard *shard, uint64_t member, bool first);
void cnk_replica_shard_back(cnk_replica_shard *shard, uint64_t member); /* it is heard again, or has begun anew */
/* This node has lost entries that it had synced: until its replicas have caught up, they make no majority in elections. */
void cnk_replica_shard_unsure(cnk_replica_shard *shard);
size_t cnk_replica_shard_unsure_count(const cnk_replica_shard *shard); /* those that have not caught up yet */
bool cnk_replica_shard_is_crowded(const cnk_replica_shard *shard);     /* hundreds of its groups are awake */
/* Returns the shortest election timeout, which grows while answers are late (timeouts.c). */
uint32_t cnk_replica_shard_election_ms(const cnk_replica_shard *shard);
/* Stands for election now, where nobody leads, and votes are not under way already. */
void cnk_replica_stand(cnk_replica *replica);
/* Stands for election against a leader that is well, as if that had handed over. */
void cnk_replica_take_lead(cnk_replica *replica);
/* As the leader sees a member: up to which index it has the log. ENOTLEADER, ENOTFOUND. */
int cnk_replica_match(const cnk_replica *replica, uint64_t member, uint64_t *ret_index);
/* As the leader sees it: the member needs entries that the log has no more. */
bool cnk_replica_is_behind(const cnk_replica *replica, uint64_t member);
/* As the leader sees it: the member has the entries that were committed a second ago, or is steady. */
bool cnk_replica_keeps_up(const cnk_replica *replica, uint64_t member);
/* As the leader sees it: the member is behind, but has followed within ten seconds for a while, as a distant one does. */
bool cnk_replica_is_steady(const cnk_replica *replica, uint64_t member);
/* Takes the entries that are on their way already out of a message for `send`. False: it is not to be sent. An APPEND that has
 * become empty must not overtake those entries. */
bool cnk_replica_skip_sent(cnk_replica *replica, chronik_raft_message *message);
/* An APPEND to the member, without entries, behind all that has left the log: what a leader would say. Whoever has older entries says the same
 * of them (index, log_term, count), and Raft knows no difference. ENOTLEADER. */
int cnk_replica_append_of(const cnk_replica *replica, uint64_t member, chronik_raft_message *ret_append);

/* A sole voter stops leading, and does not start, until it is resumed. False: it is no sole voter, and nothing has changed.
 * `was_sole`: the caller knows that it was the sole voter, whatever its log says now. */
bool cnk_replica_halt(cnk_replica *replica, bool was_sole);
bool cnk_replica_is_halted(const cnk_replica *replica);
/* Takes a halted replica to the recovery's term, as the sole voter, with or without gaps. EAGAIN, ENOSPC, EFENCED, ETOOLARGE. */
int cnk_replica_leap(cnk_replica *replica, cnk_log_recovery recovery, bool leaves_gaps);
/* Leaves out offsets for the restores that a sole voter's term does not show. Call it before the replica's start. */
int cnk_replica_leap_restored(cnk_replica *replica, uint32_t restores);
/* Errors as cnk_replica_start; then it stays halted. `follows`: the group has another leader, so it does not elect itself at once. */
int cnk_replica_resume(cnk_replica *replica, uint32_t term_floor, bool follows);

/* The member is to lead. Until it does, proposals here get EAGAIN; where nothing comes of it, they are taken again (`writable`). ENOTLEADER; EBUSY, EINVAL: it cannot now. */
int cnk_replica_hand_over(cnk_replica *replica, uint64_t member);
/* Returns true from the start of a hand-over until it has succeeded or failed. */
bool cnk_replica_hands_over(const cnk_replica *replica);
/* Returns true if the last hand-overs to a named member have all failed, as those to a distant one do under load. */
bool cnk_replica_hands_over_in_vain(const cnk_replica *replica);

/* ---- members without room ---- */

/* The disks of a group's best majority. Unless they write, no election can succeed: the leader stays, and serves readers. */
typedef enum cnk_majority {
    CNK_MAJORITY_WRITES,
    CNK_MAJORITY_HUNG,
    CNK_MAJORITY_UNWRITABLE /* commands are refused with ENOSPC, and no member stands for election */
} cnk_majority;
/* Notes the state of the majority's disks. */
void cnk_replica_majority_set(cnk_replica *replica, cnk_majority majority);
/* Returns whether the majority's disks refuse all writes. */
bool cnk_replica_is_unwritable(const cnk_replica *replica);

/* While a majority has no room, data is refused with ENOSPC. Returns what was said before. */
bool cnk_replica_full_set(cnk_replica *replica, bool full);
/* Of a stream with priority: half of the headroom is used, on this node or, as the owner says, on a majority. */
bool cnk_replica_is_nearly_full(const cnk_replica *replica);
void cnk_replica_nearly_full_set(cnk_replica *replica, bool nearly_full);
void cnk_replica_shard_writable(cnk_replica_shard *shard); /* tells `writable` */
/* Ends a message before its first data. False: it is not to be sent; Raft asks again with a later heartbeat. */
bool cnk_replica_without_data(const cnk_replica *replica, chronik_raft_message *message);
/* A follower deletes what it has before the leader's start. What the WAL says. */
int cnk_replica_trim_ahead(cnk_replica *replica, int64_t start_offset);

/* ---- members that change ----
 *
 * A group goes from its present members to others by itself: the leader asks for them, and both majorities count until the change is
 * committed. A new member is a learner first: until it has what is committed, majorities would only get harder to reach. */

/* The leader asks for these members, of whom `old` is empty. 0: it has begun. EBUSY: the last change is under way; EAGAIN: again soon; ENOTLEADER;
 * ENOMEM. */
int cnk_replica_configure(cnk_replica *replica, const cnk_replica_config *wanted);
/* The other voter, if there are just two, this node is one, and they are not changing. Else NULL. */
const cnk_voter *cnk_replica_partner(const cnk_replica *replica);
/* Goes on without that one: nothing is committed without both, so this replica has all that is. The caller knows that the partner
 * will never do the same. It leads some ticks later. What the WAL says. */
int cnk_replica_go_alone(cnk_replica *replica);
/* Lets a change of members go on without one voter of a set of two, as raft/pair.h says. Returns false if nothing changes. */
bool cnk_replica_excuse_voter(cnk_replica *replica, const cnk_voter *voter);

typedef struct cnk_replica_forced {
    cnk_log_recovery recovery; /* its term is above every one that the lost members may have reached */
    cnk_voters learners;
    const cnk_writer *command; /* for the machine, or NULL */
    bool leaves_gaps;
} cnk_replica_forced;
/* Makes this replica the only voter, though it may lack committed entries (force.c). It leads some ticks later.
 * EAGAIN: not now. ETOOLARGE: the terms have run out. Else the WAL's errors. */
int cnk_replica_force(cnk_replica *replica, const cnk_replica_forced *forced);
/* A replica without records, for a group that has lost all. It begins at the offset, as the only voter, and starts as a copy does. */
int cnk_replica_create_empty(cnk_replica_shard *shard, uint64_t group, uint32_t term, int64_t offset,
                             const cnk_replica_events *events, void *arg, cnk_replica **ret_replica);
/* Walks all replicas of the shard, started or not. `after` is NULL at first; NULL ends the walk. */
const cnk_replica *cnk_replica_shard_next(const cnk_replica_shard *shard, const cnk_replica *after);

/* No leader has been heard for a while, or this node is no member as far as its log goes: the group may go on without it. */
bool cnk_replica_is_deserted(const cnk_replica *replica);
bool cnk_replica_has_member(const cnk_replica *replica, uint64_t member); /* a voter or a learner */
/* Wakes a leader that sleeps. Its heartbeats then show whether a node that it cannot hear has replaced it. */
void cnk_replica_lead_confirm(cnk_replica *replica);
/* For observers, which have no election timeout: forgets a leader that has been silent for so long. */
void cnk_replica_leader_expire(cnk_replica *replica, uint32_t ticks);
/* No change is under way, and the last one is committed. */
bool cnk_replica_settled(const cnk_replica *replica);

/* A replica that begins as a copy: what stands up to the origin's last index is in packs then, all that the leader has of it; the state is as of that
 * index. */
/* Of the leader's, which appends its state. ENOTLEADER, ENOMEM. */
int cnk_replica_origin_get(const cnk_replica *replica, cnk_wal_origin *ret_origin, cnk_writer *state);
/* The member gets the origin next. Trims leave its entries, and those behind it, for as long as the copy goes on. */
void cnk_replica_copy_begins(cnk_replica *replica, uint64_t member);
void cnk_replica_copy_goes_on(cnk_replica *replica, uint64_t member);
/* Returns true if the member's copy ends with this entry, and gives its term. The entry itself may be gone. */
bool cnk_replica_copy_ends_at(const cnk_replica *replica, uint64_t member, uint64_t index, uint32_t *ret_term);
uint64_t cnk_replica_new_name(cnk_replica_shard *shard, uint64_t group);
void cnk_replica_copy_take(cnk_replica_shard *shard, cnk_tier_taking *taking);
void cnk_replica_copy_dropped(cnk_replica_shard *shard, uint64_t name); /* nothing comes of it */
/* All that the origin speaks of is in packs under the name. cnk_replica_start gives EAGAIN until a checkpoint has the state: a crash before
 * leaves a stream that is unfinished. EEXIST, ECORRUPT, ENOMEM, what the WAL says. */
int cnk_replica_create_copy(cnk_replica_shard *shard, uint64_t name, const cnk_wal_origin *origin, const uint8_t *state,
                            size_t state_len, const cnk_replica_events *events, void *arg, chronik_error *err,
                            cnk_replica **ret_replica);
/* The machine's part of such a state; *ret_len 0: it has none. ECORRUPT. */
int cnk_replica_state_machine(const uint8_t *state, size_t len, const uint8_t **ret_machine, size_t *ret_len);
/* The state as of the commit index, as a copy begins with it, but for a group of these members. */
int cnk_replica_state_with(const cnk_replica *replica, const cnk_replica_config *members, cnk_writer *out);

/* A copy that replaces a replica of this node (copy.c has the order):
 *
 *     _origin_prepare → _state_keep → _retire → _create_copy → _succeed → _start */

/* Gives the origin the stream's vote. Returns true if it may replace the stream. */
bool cnk_replica_origin_prepare(cnk_wal_origin *origin, const cnk_wal_stream *stream);
cnk_wal_stream *cnk_replica_stream(const cnk_replica *replica);
int cnk_replica_state_keep(cnk_replica *replica); /* for checkpoints, once the replica is gone. ENOMEM */
void cnk_replica_retire(cnk_replica *replica);    /* it is gone, but its stream stays: a start recovers it */
/* Stands in the place of one that has retired: it is offline, has no stream, and refuses everything. The shard's own. */
cnk_replica *cnk_replica_vacant(cnk_replica_shard *shard);
static inline bool cnk_replica_is_vacant(const cnk_replica *r) { return cnk_replica_stream(r) == NULL; }
/* Drops the retired stream. EAGAIN until a checkpoint has the copy's state; EFENCED, ENOMEM. */
int cnk_replica_succeed(cnk_replica *copy, cnk_wal_stream *retired);

/* Before any stream is recovered: the newest finished copy of each group. ENOMEM. */
int cnk_replica_copies_find(cnk_wal *wal, cnk_map *ret_copies);
/* Only good for being dropped: a copy that is unfinished, or what a finished one has replaced. */
bool cnk_replica_is_left_over(const cnk_map *copies, const cnk_wal_stream *stream);

/* Does this node still lead? `run` comes when a majority has said so after this call: 0, and all that was committed before is committed
 * here; or ENOTLEADER. Perhaps from inside. Taken back by removing `node`. */
typedef struct cnk_replica_confirm {
    cnk_list node;
    void (*run)(struct cnk_replica_confirm *confirm, int code);
    uint64_t index; /* the replica's */
    uint32_t round;
    bool ready;
} cnk_replica_confirm;
void cnk_replica_confirm_leader(cnk_replica *replica, cnk_replica_confirm *confirm);
/* The entry of an APPEND that `send` was given, from its index + 1 to its index + count. ENOTFOUND: the message stands for nothing any more, or
 * for something else: it is dropped, and the member unreachable. */
int cnk_replica_sent(const cnk_replica *replica, const chronik_raft_message *append, uint64_t index,
                     cnk_wal_place *ret_place);

/* Deletes the stream and the replica. On failure (EFENCED, ENOMEM) both are still there. */
int cnk_replica_drop(cnk_replica *replica);
/* A recovered stream that nobody wants; also one that is unfinished. */
int cnk_replica_drop_stream(cnk_replica_shard *shard, cnk_wal_stream *stream);

/* A recovered stream that is damaged: it stays in the WAL as it is, with its state in checkpoints, and serves nobody.
 */
void cnk_replica_leave(cnk_replica_shard *shard, cnk_wal_stream *stream);
int cnk_replica_drop_left(cnk_replica_shard *shard,
                          cnk_wal_stream *stream); /* deletes such a stream. EFENCED, ENOMEM */

/* What there is to compact, and a round of it: see tier/tier.h. Without a tier there is nothing. */
cnk_tier_dirt cnk_replica_dirt(const cnk_replica *replica, int64_t end);
void cnk_replica_compact(cnk_replica *replica, cnk_tier_compaction *round);

cnk_log *cnk_replica_log(const cnk_replica *replica);
uint64_t cnk_replica_stream_id(const cnk_replica *replica);
cnk_replica_role cnk_replica_role_of(const cnk_replica *replica);
uint32_t cnk_replica_term(const cnk_replica *replica);
bool cnk_replica_leads(const cnk_replica *replica);     /* it is ELECTED or LEADER */
int32_t cnk_replica_leader(const cnk_replica *replica); /* node id; -1: unknown */
const cnk_replica_config *cnk_replica_config_of(const cnk_replica *replica);
bool cnk_replica_is_new(const cnk_replica *replica); /* has no configuration yet: INIT is all that there is */
uint64_t cnk_replica_commit_index(const cnk_replica *replica);
/* A majority has synced the entries up to here. The commit index follows once this disk has them. */
uint64_t cnk_replica_decided_index(const cnk_replica *replica);
bool cnk_replica_is_asleep(const cnk_replica *replica);
uint64_t cnk_replica_released_index(const cnk_replica *replica); /* entries up to it have left the WAL */
uint64_t cnk_replica_first_index(const cnk_replica *replica); /* that is wanted: what lies before it has been deleted */

/* Where a batch has its place. */
typedef struct cnk_replica_place {
    uint64_t index; /* answer when the commit index is here; 0: committed long ago */
    int64_t base_offset;
    int64_t append_time_ms; /* LogAppendTime: the stamp; a duplicate's newest timestamp; else -1 */
} cnk_replica_place;

/* ENOTLEADER from any of these functions: nothing has been written, for this node does not lead, or is handing over. No event tells
 * when that ends: whoever has to go on asks again. */

/* Proposes a validated batch, whose bytes are copied before the call returns: 0 and its place; EDUPLICATE and the
 * original's (see cnk_log_check); other codes of cnk_log_check; ENOTLEADER; EAGAIN, ENOSPC, EFENCED, ESHUTDOWN,
 * ETOOLARGE of the WAL. After 0, `committed` or `truncated` tells what became of the index. */
int cnk_replica_propose_batch(cnk_replica *replica, const cnk_batch *batch, int64_t append_time_ms, bool claimed,
                              cnk_replica_place *ret_place);
/* Does the same for a batch with an idempotency key. With EDUPLICATE, *ret_count is the original's count of records. */
int cnk_replica_propose_keyed(cnk_replica *replica, const cnk_batch *batch, cnk_log_key key, int64_t append_time_ms,
                              cnk_replica_place *ret_place, int32_t *ret_count);
/* Ends a producer's transaction: what cnk_log_check_marker and the WAL say; after 0 and EDUPLICATE, done once *ret_place's index is
 * committed. */
int cnk_replica_propose_marker(cnk_replica *replica, const cnk_marker *marker, int64_t now_ms,
                               cnk_replica_place *ret_place);
/* Proposes a COMMAND, copied likewise. */
int cnk_replica_propose_command(cnk_replica *replica, const void *command, size_t len, uint64_t *ret_index);
/* Moves this replica's start to the offset, from the start to the high watermark, without asking the other
 * voters: for a single node whose metadata lacks the feature `trim`. Gives back what lies before: whole entries in the WAL, whole sections in packs. 0: it holds from
 * now on, and is durable when cnk_wal_port_durable reaches *ret_rows; EOFFSETRANGE, ENOTLEADER, what the WAL says. */
int cnk_replica_trim(cnk_replica *replica, int64_t start_offset, uint64_t *ret_rows);
/* Proposes the same for all replicas. When the entry is committed, which `committed` tells, the start has moved, unless memory was
 * short: then cnk_replica_trim_again is due. EOFFSETRANGE, ENOTLEADER, what the WAL says. */
int cnk_replica_propose_trim(cnk_replica *replica, int64_t start_offset, uint64_t *ret_index);
int cnk_replica_trim_again(cnk_replica *replica); /* 0: nothing is due */
/* Returns the first entry that a trim has to leave for a follower, or UINT64_MAX. */
uint64_t cnk_replica_first_needed(const cnk_replica *replica);
/* Gives back the deleted entries that a trim has left for followers, as far as these need them no more. Call it now and then. */
void cnk_replica_release_deleted(cnk_replica *replica);
/* Gives up committed entries of which the caller knows that they lie before the start offset. On this replica alone. */
int cnk_replica_trim_entries(cnk_replica *replica, uint64_t first_index);
/* Proposes that the log forgets its idle producers: see cnk_log_expirable. */
int cnk_replica_propose_expiry(cnk_replica *replica, int64_t cutoff_ms, int64_t before_offset, uint64_t *ret_index);

#ifdef CNK_TEST_HOOKS
/* A replica that has started refuses all proposals with the code, as a leader does that hands over; 0: takes them again. */
void cnk_replica_refuse(cnk_replica *replica, int code);
#endif

#endif

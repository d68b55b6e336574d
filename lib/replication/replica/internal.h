/* The inside of replica, shared by its source files. Owner: the shard's thread. */
#ifndef CNK_REPLICA_INTERNAL_H
#define CNK_REPLICA_INTERNAL_H

#include <chronik/raft.h>

#include "platform/io/run_clock.h"
#include "replication/replica/congestion.h"
#include "replication/replica/delays.h"
#include "replication/replica/diverge.h"
#include "replication/replica/notices.h"
#include "replication/replica/progress.h"
#include "replication/replica/replica.h"
#include "replication/replica/stages.h"
#include "replication/replica/tags.h"
#include "replication/replica/timeouts.h"
#include "replication/replica/unsure.h"

/* A configuration that is the same for many replicas, which is what most are: a node has one for all its partitions. */
typedef struct cnk_replica_shared {
    cnk_list node; /* in shard->configs */
    uint32_t refs;
    cnk_replica_config config;
} cnk_replica_shared;

typedef struct cnk_replica_past { /* a configuration that held before */
    cnk_replica_shared *config;
    uint64_t index;
} cnk_replica_past;

typedef struct cnk_peers cnk_peers; /* peers.c */

typedef struct cnk_unsure { /* what ends it: unsure.c */
    uint64_t index;         /* the leader's last entry, when it was first heard; 0: none has been */
    uint32_t term;          /* that leader's */
    uint32_t since;         /* the tick since which another member is there, but no leader; 0: it is not so */
} cnk_unsure;

struct cnk_replica {
    cnk_list node; /* in shard->replicas */
    cnk_replica_shard *shard;
    cnk_wal_stream *stream;
    cnk_log *log;
    const cnk_replica_events *events;
    void *arg;
    uint64_t id;
    cnk_replica_shared *config; /* NULL: there is none yet */
    cnk_replica_role role;
    uint32_t term;
    int refuse;        /* what proposals are told, before anything is written; 0: they are taken */
    bool hands_over;   /* `refuse` is the hand-over's */
    bool full;         /* a majority has no room: data is refused */
    bool nearly_full;  /* a majority has little headroom left */
    bool unsure;       /* it may have lost synced entries */
    bool halted;       /* halt.c */
    uint32_t proposed; /* entries that Raft has not been told of */
    uint64_t commit_index;
    uint64_t command_index; /* of the newest command for the machine, or later; 0: there is none */
    uint64_t config_index;  /* of the newest configuration; 0: it has left the WAL */
    cnk_replica_past *past; /* those before it that are still needed, in order */
    size_t past_count, past_capacity;
    uint64_t safe_at;    /* the log's count of checkpoints at which a copy is whole, whatever happens; 0: it is */
    uint8_t members_max; /* for which Raft's core has room */
    bool asleep;         /* it needs no ticks */
    uint32_t ticked;     /* the last tick that the core was told */
    chronik_raft *raft;  /* NULL: not started */
    uint64_t lsn_from;   /* the first entry that was appended after the last change that is no entry */
    uint64_t lsn_ahead;  /* an entry's lsn in Raft less its index, from lsn_from on */
    uint64_t raft_first_index;
    uint64_t decided;      /* Raft's commit index, which may be ahead of what is durable here */
    uint64_t leader_index; /* of the entry that begins the term that is led here */
    cnk_peers *peers;      /* NULL: there are none */
    uint64_t leader;       /* the member that leads; 0: unknown, or this one */
    uint32_t now, heard;   /* ticks: the last one, and when a leader was heard */
    uint64_t lost_row;     /* Raft's core is made anew once this is durable */
    cnk_list group_node;   /* in shard->groups */
    bool flush_wanted;
    bool tier_due;       /* the tier does not know the stream yet, for want of memory */
    cnk_list flush_node; /* in shard->flushes while Raft is to hear of entries, or wants a flush */
    uint32_t skipped;    /* ticks that Raft's core has not been told of: congestion.c */
    cnk_notices notices;
    cnk_tags tags;
    cnk_divergence divergence;
    cnk_progress *progress; /* NULL unless it leads others, and is awake */
    cnk_timeouts timeouts;
    uint64_t heir;            /* the member of the last hand-over, until it leads */
    uint8_t vain_hand_overs;  /* begun since one has succeeded */
    bool has_deleted_entries; /* a trim may have left some */
    uint8_t majority;         /* a cnk_majority */
    struct {                  /* blocked.c */
        uint8_t looks;        /* since the last commit or change of role */
        uint32_t trim_tick;   /* when the last trim was proposed */
        int64_t trim_to;      /* the highest start that was proposed here, since the last truncation */
    } blocked;
};

struct cnk_replica_shard {
    cnk_replica_shard_options options;
    cnk_wal_port *port;
    cnk_tier_port *tier; /* NULL: no tier */
    cnk_list replicas;
    cnk_stages stages;
    chronik_post kick;
    bool kick_waiting;
    chronik_raft_settings raft;
    chronik_raft_effects effects; /* of the step at hand */
    cnk_list flushes;             /* replicas whose Raft is to hear something with the next kick */
    cnk_list configs;             /* cnk_replica_shared, the one used last in front */
    cnk_list groups;              /* replicas that share a group with others, and are awake */
    cnk_list sleepers;            /* those that are not */
    cnk_list unsynced;            /* those that have written something, as their cnk_peers */
    chronik_timer *ticks;         /* NULL: there are none */
    bool ticking;                 /* somebody is awake */
    uint32_t hope;                /* the tick when a node was heard again: elections may succeed */
    size_t unsure;                /* replicas that are */
    bool has_lost_entries;        /* another node has said so since the start */
    cnk_replica_down_ns *down_ns; /* NULL: no node is known to be down */
    const void *down_arg;
    bool fenced;
    const cnk_replica_config *wanted; /* of the cnk_replica_configure at hand */
    cnk_list notices;                 /* the queues of notices.c */
    chronik_timer *notice_timer;      /* NULL: none has yet */
    cnk_congestion congestion;
    struct { /* timeouts.c */
        uint32_t doublings, doubled_tick, slow_tick;
        uint32_t slowed_tick; /* when a leader last had a slowdown; 0: long ago */
    } timeouts;
    cnk_replica vacant;
    cnk_delays delays;
};

static inline uint64_t cnk_replica_tick_ns(const cnk_replica_shard *shard) {
    return (uint64_t)(shard->options.tick_ms ? shard->options.tick_ms : CNK_REPLICA_TICK_MS) * UINT64_C(1000000);
}

static inline uint64_t cnk_replica_run_ns(const cnk_replica_shard *shard) {
    const chronik_loop *loop = shard->options.loop;
    return cnk_run_clock_at(shard->options.clock, loop->ops->now_ns(loop->self));
}

static inline uint32_t cnk_replica_tick_now(const cnk_replica_shard *shard) {
    return (uint32_t)(cnk_replica_run_ns(shard) / cnk_replica_tick_ns(shard));
}

/* config.c */
size_t cnk_replica_config_size(const cnk_replica_config *config);
void cnk_replica_config_write(cnk_writer *w, const cnk_replica_config *config);
int cnk_replica_config_read(cnk_reader *r, cnk_replica_config *ret_config); /* 0 or ECORRUPT */
/* A reference to what equals the configuration; a replica gives its own back when it gets another (NULL: none). */
int cnk_replica_config_share(cnk_replica_shard *shard, const cnk_replica_config *config,
                             cnk_replica_shared **ret_shared);
void cnk_replica_config_unref(cnk_replica_shared *shared); /* NULL-safe */

/* members.c */
void cnk_members_ids(const cnk_replica_config *config, chronik_raft_config *ret_ids);
unsigned cnk_members_count(const cnk_replica_config *config);
const cnk_voter *cnk_members_find(const cnk_replica_config *config, uint64_t member); /* NULL: there is none */
/* The same with nodes and directories, which are known from the replica's configuration, or the one that is wanted (or NULL). */
void cnk_members_named(const cnk_replica *replica, const cnk_replica_config *wanted, const chronik_raft_config *ids,
                       cnk_replica_config *ret_config);
/* A configuration is about to be appended; nothing fails afterwards. ENOMEM. */
int cnk_members_ready(cnk_replica *replica, const cnk_replica_config *config, cnk_replica_shared **ret_shared);
void cnk_members_adopt(cnk_replica *replica, cnk_replica_shared *shared, uint64_t index); /* it has been */
void cnk_members_truncated(cnk_replica *replica, uint64_t last_index_kept);
void cnk_members_committed(cnk_replica *replica);                            /* up to its commit index */
const cnk_replica_config *cnk_members_of_commit(const cnk_replica *replica); /* as of the commit index */
void cnk_members_free(cnk_replica *replica);
int cnk_members_read(const cnk_replica_entry *entry, cnk_replica_config *ret_config); /* ECORRUPTMESSAGE, ECORRUPT */
/* The core wants to know what a received configuration says, and takes one in a message. *ret_copy: to be freed. */
int cnk_members_open(chronik_raft_message *message, chronik_raft_config *config, chronik_raft_entry **ret_copy);

/* invariants.c: for CNK_INVARIANTS, when an event has been carried out */
void cnk_replica_check(const cnk_replica *replica);

/* state.c */
int cnk_replica_state_write(const cnk_replica *replica, cnk_writer *out);
bool cnk_replica_is_unfinished(const cnk_wal_stream *stream); /* a copy whose state no checkpoint has */
int cnk_replica_restore(cnk_replica *replica, chronik_error *err);
/* Another replica's, as of the index at which the stream goes on. */
int cnk_replica_restore_copy(cnk_replica *replica, const uint8_t *state, size_t len, uint64_t index,
                             chronik_error *err);

/* shard.c */
void cnk_replica_kick(cnk_replica_shard *shard);
int cnk_replica_ticks_begin(cnk_replica_shard *shard); /* if they have not */
void cnk_replica_sleeps(cnk_replica *replica, bool asleep);

/* raft.c */
extern const chronik_raft_log cnk_replica_raft_log;
int cnk_replica_raft_make(cnk_replica *replica, uint32_t term_floor, chronik_error *err);
void cnk_replica_raft_forget(cnk_replica *replica);
int cnk_replica_raft_campaign(cnk_replica *replica); /* what the WAL says: then it must be forgotten */
void cnk_replica_raft_restart(cnk_replica *replica); /* a new core, once the whole log is durable */
void cnk_replica_raft_proposed(cnk_replica *replica);
void cnk_replica_raft_durable(cnk_replica *replica, uint64_t durable_index);
void cnk_replica_raft_disk_failed(cnk_replica *replica);
void cnk_replica_raft_flush(cnk_replica *replica);

void cnk_replica_raft_tick(cnk_replica *replica, uint32_t now);
void cnk_replica_raft_synced(cnk_replica *replica, uint64_t rows); /* so many of the port's are durable */

/* unsure.c. Raft's core is told by the caller. */
void cnk_unsure_begin(cnk_replica *replica);      /* it has been recovered */
bool cnk_unsure_begin_late(cnk_replica *replica); /* false: there is no need */
void cnk_unsure_heard(cnk_replica *replica, const chronik_raft_message *message);
bool cnk_unsure_end_if_due(cnk_replica *replica, bool leads); /* true: it was time */
void cnk_unsure_end(cnk_replica *replica);

/* peers.c */
cnk_unsure *cnk_peers_unsure(cnk_peers *peers);
int cnk_peers_new(cnk_replica *replica);        /* it gets them */
cnk_replica *cnk_peers_replica(cnk_list *node); /* of shard->unsynced */
void cnk_peers_free(cnk_peers *peers);          /* NULL-safe */
void cnk_peers_clear(cnk_peers *peers);         /* Raft's core is a new one */
void cnk_peers_wrote(cnk_peers *peers, uint64_t lsn,
                     uint64_t row); /* all effects up to lsn, by the port's rows so far */
uint64_t cnk_peers_durable(cnk_peers *peers,
                           uint64_t rows); /* the newest effect that now is; 0: no other than before */
void cnk_peers_send(cnk_replica *replica, const chronik_raft_message *message, uint64_t lsn);
void cnk_peers_check(const cnk_peers *peers);                       /* its part of cnk_replica_check */
void cnk_peers_release(cnk_replica *replica);                       /* messages that need not wait any more */
void cnk_peers_ask(cnk_peers *peers, cnk_replica_confirm *confirm); /* whose round comes next */
void cnk_peers_asked(cnk_peers *peers, uint32_t round);
void cnk_peers_confirmed(cnk_peers *peers, uint32_t round, uint64_t index);
void cnk_peers_doubted(cnk_peers *peers);                          /* who was not confirmed is told */
void cnk_peers_committed(cnk_peers *peers, uint64_t commit_index); /* who was, is told */
void cnk_peers_behind(cnk_replica *replica, uint64_t member);
bool cnk_peers_was_behind(const cnk_peers *peers); /* somebody, since the core was made */
uint64_t cnk_peers_behind_next(cnk_peers *peers);  /* taken out; 0: there is none */

/* replica.c */
int cnk_replica_new(cnk_replica_shard *shard, const cnk_replica_events *events, void *arg, uint64_t name,
                    chronik_error *err, cnk_replica **ret_replica);
int cnk_replica_tier_attach(cnk_replica_shard *shard, cnk_wal_stream *stream, chronik_error *err);
bool cnk_replica_sole(const cnk_replica *replica); /* this node and directory are the only voter */
/* Checks that the WAL has room for the recovery's gaps, a vote and a configuration. */
int cnk_replica_leap_room(const cnk_replica *r, cnk_log_recovery recovery);
int cnk_replica_append_plain(cnk_replica *replica, uint16_t kind, uint32_t term, const void *payload, size_t len);
int cnk_replica_append_leader(cnk_replica *replica, uint32_t term);
int cnk_replica_append_config(cnk_replica *replica, const cnk_replica_config *config, uint32_t term);
int cnk_replica_append_theirs(cnk_replica *replica, const cnk_replica_entry *entry);
int cnk_replica_truncate(cnk_replica *replica, uint64_t last_index_kept);
void cnk_replica_truncated(cnk_replica *replica, uint64_t last_index_kept); /* tells it */
void cnk_replica_deposed(cnk_replica *replica, uint64_t leader); /* it does not lead; who does, where known */
void cnk_replica_elected(cnk_replica *replica);
void cnk_replica_committed(cnk_replica *replica, uint64_t commit_index);
void cnk_replica_forget(cnk_replica *replica); /* frees the memory, not the stream */

#endif

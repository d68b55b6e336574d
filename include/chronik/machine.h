/* chronik/machine.h: a replicated state machine.
 *
 * The host brings its state, its commands and its snapshots. The nodes bring disk, network, elections and members.
 * Each process opens a node of one cluster, and a machine of one name. All of them apply the same commands in the same
 * order. A machine also works on a single node, and on a node that has no replica of it.
 *
 *     chronik_machine_new(node, "kv", 0, NULL, queue, NULL, &err, &machine);
 *     chronik_machine_propose(machine, "x=1", 3, -1, request);
 *     … CHRONIK_EVENT_APPLY on every node: change the state, then free the event …
 *     … CHRONIK_EVENT_DONE on this node: answer the request …
 *
 * The internal topic __raft.NAME has the commands in partition 0, and the snapshots in partition 1. It has no
 * retention. Clients may read it, but only these functions change it. chronik_topic_delete deletes the machine.
 *
 * Any thread may call these functions. A call returns 0, and then exactly one DONE with its `opaque` arrives in the
 * machine's queue. Or it returns an error, and no event follows: EINVAL; ENOMEM; EAGAIN at a limit; EFORKED; or the
 * error that has ended the machine. There are no _sync forms, because a DONE waits until the host has freed an APPLY.
 *
 * Machines, nodes, queues and events may be freed in any order. */
#ifndef CHRONIK_MACHINE_H
#define CHRONIK_MACHINE_H

#include <chronik/node.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct chronik_machine chronik_machine;

/* The machine's own events. They carry the `opaque` of chronik_machine_new. The next APPLY or RESTORE comes when the
 * host has freed the one before. Their `a` is the first offset that the state lacks afterwards.
 *
 * APPLY has committed commands. chronik_event_record gives each as a record's value, with its offset, and cannot fail.
 * Offsets are consecutive, except where a recovery of the cluster has left some out.
 *
 * RESTORE has a whole snapshot, as piece 0 of chronik_event_data. The host replaces its state with it. It comes
 * whenever the log has lost the next command to a snapshot: at the start, or later if this host falls behind.
 *
 * LEADER names the node that leads (`a`; -1: none) and its term (`b`). It is a hint, not a lock.
 *
 * The last event is an APPLY with an error and no commands. Calls under way end before it, with the same error:
 *  - ECANCELED: the host has freed the machine.
 *  - ESHUTDOWN: the node stops.
 *  - EUNKNOWNTOPIC: the machine was deleted.
 *  - EOFFSETRANGE: the host's state has commands that the log lacks. Start again with an empty state.
 *  - ECORRUPT: a command is lost, and no intact snapshot covers it.
 *  - EUNSUPPORTED: a later release wrote the snapshot.
 *  - EINVALIDREPLICATION, EINVALIDTOPIC, EPOLICY, ENOMEM: the machine could not be made. The text says why. */
enum { CHRONIK_EVENT_APPLY = 40, CHRONIK_EVENT_RESTORE = 41, CHRONIK_EVENT_LEADER = 42 };

/* The bytes of one command. */
#define CHRONIK_MACHINE_COMMAND_MAX 1000000
/* The bytes of one snapshot: 1 GiB. */
#define CHRONIK_MACHINE_SNAPSHOT_MAX 1073741824
/* One machine's calls under way. */
#define CHRONIK_MACHINE_CALLS_MAX 65536
/* The bytes of their commands: 64 MiB. */
#define CHRONIK_MACHINE_PENDING_MAX 67108864

/* Opens a machine, and makes it if the cluster lacks it. It does not wait, and calls may follow at once. `next` is the
 * first offset that the host's state lacks: 0 for an empty state. `settings` is NULL, or name, value, …, NULL:
 *  - replication.factor: the number of members of a new machine. The default is default.replication.factor.
 *  - timeout.ms: the time that a call may take. The default is 30000.
 *
 * EINVAL; EINVALIDTOPIC: the name does not fit a topic; EBUSY: the node is not ready yet; ESHUTDOWN; EAGAIN; ENOMEM. */
CHRONIK_API int chronik_machine_new(chronik_node *node, const char *name, int64_t next, const char *const *settings,
                                    chronik_queue *queue, void *opaque, chronik_error *err,
                                    chronik_machine **ret_machine);

/* Closes the handle without waiting. Events may still arrive, up to the machine's last one. The node keeps its
 * replicas. NULL-safe. */
CHRONIK_API void chronik_machine_free(chronik_machine *machine);

/* Appends a command, which is copied. The commands of one handle keep their order, but a failed one does not stop
 * later ones. `expected` is -1, or the offset that the command must get. Returns ETOOLARGE for too long a command.
 *
 * DONE has the offset in `a`. It comes when the host has freed the APPLY or RESTORE that covers the command. Its errors:
 *  - ETIMEDOUT, ESTORAGE, or one that ends the machine: the command may still be applied, once.
 *  - ECONFLICT: the log did not end at `expected`, but at `a`. The DONE waits until the state has come so far.
 *  - ELEADERUNAVAILABLE and all others: the command is never applied. */
CHRONIK_API int chronik_machine_propose(chronik_machine *machine, const void *command, size_t len, int64_t expected,
                                        void *opaque);

/* Asks, after a call has returned EAGAIN, for one CHRONIK_EVENT_ROOM with `opaque`, in the place of a DONE. It comes when the largest
 * command would be taken, and at once if that is so now. Calls end only while the host frees its APPLY events. A snapshot needs the DONE
 * of the one before instead. The event's error is the one that ends the machine. ETOOLARGE: CHRONIK_MACHINE_CALLS_MAX such events are
 * asked for already. */
CHRONIK_API int chronik_machine_room(chronik_machine *machine, void *opaque);

/* Prepares a linearizable read. DONE comes when the host has applied every command that was committed before this
 * call; then the host reads its own state. `a` is the offset behind those commands. A majority confirms the leader, and
 * nothing is written. Without a majority, DONE has ETIMEDOUT or ELEADERUNAVAILABLE. */
CHRONIK_API int chronik_machine_read(chronik_machine *machine, void *opaque);

/* Stores a snapshot for all members, and then deletes older commands and snapshots. `state` is the result of all
 * commands before `next`. It is borrowed until DONE, or until chronik_machine_free returns. One host's snapshots are
 * enough. Returns EINVAL if `next` is 0 or beyond the last APPLY; EAGAIN during another snapshot; ETOOLARGE.
 *
 * DONE has the newest snapshot's `next` in `a`. Its error is EEXIST if this snapshot is not newer than the stored one.
 * After any other error, repeat the call. The timeout counts for each piece of 512 KiB, and is at least 5 s. */
CHRONIK_API int chronik_machine_snapshot(chronik_machine *machine, int64_t next, const void *state, size_t len,
                                         void *opaque);

/* Moves the machine's replicas to these nodes of the cluster. The first is the preferred leader. The list is copied.
 * Hosts on all other nodes go on as before. The cluster also moves replicas itself when nodes join or leave.
 *
 * DONE comes when the move is complete. Its errors: EINVALIDASSIGNMENT: a node is unknown or named twice; ETIMEDOUT: the
 * move may go on. */
CHRONIK_API int chronik_machine_members(chronik_machine *machine, const int32_t *nodes, size_t count, void *opaque);

#ifdef __cplusplus
}
#endif

#endif

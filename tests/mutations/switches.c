/* Part of the library in test builds. */
#include "mutations/switches.h"

enum cnk_auth_bug cnk_auth_bug;
enum cnk_backup_bug cnk_backup_bug;
enum cnk_broker_bug cnk_broker_bug;
enum cnk_coord_bug cnk_coord_bug;
enum cnk_delivery_bug cnk_delivery_bug;
bool cnk_delivery_index_is_small;
enum cnk_index_bug cnk_index_bug;
enum cnk_io_bug cnk_io_bug;
enum cnk_link_bug cnk_link_bug;
enum cnk_log_bug cnk_log_bug;
enum cnk_raft_bug cnk_raft_bug;
enum cnk_registry_bug cnk_registry_bug;
enum cnk_replica_bug cnk_replica_bug;
enum cnk_tier_bug cnk_tier_bug;
enum cnk_view_bug cnk_view_bug;
enum cnk_wal_bug cnk_wal_bug;

bool cnk_client_bug_pass_on_across_ports;
bool cnk_found_by_majority;
bool cnk_meta_bug_revives;
bool cnk_tier_bug_spares_trimmed;

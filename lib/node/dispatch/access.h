/* Admits HTTP requests, and checks their users' ACLs. The thread of the request's shard; the key is read before any loop runs. */
#ifndef CNK_DISPATCH_ACCESS_H
#define CNK_DISPATCH_ACCESS_H

#include "node/dispatch/api.h"
#include "node/dispatch/origin.h"
#include "node/runtime/caller.h"
#include "platform/http/server.h"

/* Says who is admitted without a login; access.c has the table. */
typedef enum api_area {
    API_AREA_ADMIN_CHANGE,
    API_AREA_RECOVERY, /* the same, and before the node is ready the key alone */
    API_AREA_ADMIN_READ,
    API_AREA_MESSAGES,
    API_AREA_READING, /* records (N11) */
    API_AREA_WRITING,
    API_AREA_TAKING, /* both */
    API_AREA_BULK,   /* records, only with the key or a login */
    API_AREA_SCHEMAS_READ,
    API_AREA_SCHEMAS_CHANGE,
    API_AREA_METRICS,
    API_AREA_OPENAPI,
    API_AREA_OPEN
} api_area;

/* Returns the client's address. NULL: the request speaks for the admin key, and not for a user. */
const chronik_address *cnk_api_user_address(const cnk_http_request *request);
/* Makes the caller that has the rights of an admitted request. */
void cnk_api_caller_init(cnk_runtime_caller *caller, const cnk_http_request *request);
/* Reads the key that administrators show, or makes one. It is in the data directory, so every reader of that directory
 * is an administrator. */
int cnk_api_admin_key(cnk_api *rest, chronik_error *err);
/* Begins to read admin.key again, if the request may show a key and the last read is a second old. True: the request should wait. */
bool cnk_api_admin_key_refresh(const cnk_http_request *request);
/* Returns whether requests should wait for that read. They wait only briefly, since the disk may hang. */
bool cnk_api_admin_key_is_awaited(const cnk_api *rest, size_t shard);
/* Returns why no credential counts on the request's connection, or NULL: the node has TLS, and another machine asks without it. */
const char *cnk_api_why_no_credentials(const cnk_http_request *request);
/* Returns whether the request has the admin key's rights: by a header, by the console's cookie, or because the host
 * program asks. */
bool cnk_api_shows_key(const cnk_http_request *request);
/* Returns whether the node has users with passwords. Shard 0's thread. */
bool cnk_api_has_passwords(const cnk_api *rest);
/* Returns whether the node has users with passwords, by the metadata of the request's shard. */
bool cnk_api_meets_passwords(const cnk_http_request *request);
/* Returns whether the node has any users, by the metadata of the request's shard. */
bool cnk_api_meets_users(const cnk_http_request *request);
/* Returns whether the node has logins, client certificates or ACLs. Only then is the registry's own port closed to strangers. Shard 0's thread. */
bool cnk_api_identifies_clients(const cnk_api *rest);
/* Returns 200 if the request may go on, a user's as far as ACLs allow it. Otherwise it returns the status of the
 * refusal, and why. */
int cnk_api_admit(const cnk_http_request *request, api_area area, const char **ret_why);
/* Returns whether ACLs give the request's user this right. If not, the audit log is told, and the request's body has
 * the answer for a 403. */
bool cnk_api_authorize(const cnk_http_request *request, cnk_right right, cnk_resource resource, const char *name);
/* Returns the request's name in the audit log: its principal, or a constant for the host, the key or an anonymous
 * client. */
const char *cnk_api_author(const cnk_http_request *request);
/* Writes the event to the audit log, if there is one, with the request's author, method and path. */
void cnk_api_audit_request(const cnk_http_request *request, const char *event);

#endif

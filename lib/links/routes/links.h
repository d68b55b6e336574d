/* The routes below /admin/links. routes.c has their paths and permissions. Shard 0's thread. */
#ifndef CNK_LINKS_ROUTES_LINKS_H
#define CNK_LINKS_ROUTES_LINKS_H

#include "platform/http/server.h"

#define CNK_REST_LINKS_PATH "/admin/links"

/* Answers with the status of all links, or of the one in the path. */
int cnk_rest_links_get(cnk_http_request *r);
/* Changes a link's dynamic options. */
int cnk_rest_link_patch(cnk_http_request *r);
/* Removes a link's dynamic options, and releases its forwarded topics. */
int cnk_rest_link_delete(cnk_http_request *r);
/* Lets stopped partitions go on behind the records that stop them. */
int cnk_rest_link_skip(cnk_http_request *r);
/* Moves the position of forwarded partitions. */
int cnk_rest_link_reset(cnk_http_request *r);
/* Takes the next step of a promotion. */
int cnk_rest_link_promote(cnk_http_request *r);

#endif

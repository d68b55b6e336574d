/* Tells where a request comes from: this machine, a proxy, the node's own page, or another site. Any thread. */
#ifndef CNK_DISPATCH_ORIGIN_H
#define CNK_DISPATCH_ORIGIN_H

#include "platform/http/server.h"

/* Returns whether the address is a loopback address. */
bool cnk_api_is_loopback(const chronik_address *peer);
/* Returns whether the request comes from this machine: by its address and its Host, and without a sign of a proxy. */
bool cnk_api_origin_is_local(const cnk_http_request *request);
/* Returns whether the request is in HTTP/1.0, which proxies often speak. */
bool cnk_api_origin_is_http_1_0(const cnk_http_request *request);
/* Returns whether only its HTTP/1.0 with Connection: close keeps a request from counting as local. */
bool cnk_api_origin_seems_nginx(const cnk_http_request *request);
/* Warns once in the log if a user comes through a proxy while ACLs name hosts. The request's shard. */
void cnk_api_origin_check_hosts(const cnk_http_request *request);
/* Returns whether a page of another origin has sent the request. */
bool cnk_api_origin_is_foreign(const cnk_http_request *request);
/* Returns whether the request has the header X-Chronik-Page, and nothing says that another origin has sent it. */
bool cnk_api_is_from_page(const cnk_http_request *request);
/* Lets a page of http.cors.origins read each response to its request, and sets `is_listed_origin` (N20). */
void cnk_api_origin_allow(cnk_http_request *request);
/* Answers the preflight request of such a page, and returns the status. */
int cnk_api_origin_preflight(cnk_http_request *request);

#endif

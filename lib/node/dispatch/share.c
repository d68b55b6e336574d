/* See share.h. Admin requests, waiting searches and the registry's requests each have a limit of the same size. A tenant has one
 * share for them all, so it can fill none. */
#include "node/dispatch/share.h"

#include "broker/core/broker.h"
#include "node/dispatch/access.h"
#include "platform/http/text.h"

cnk_holder cnk_api_holder(const cnk_http_request *r) {
    if (r->principal) return cnk_holder_of_user(&cnk_api_of(r)->rt->authorizer, cnk_text_of(r->principal));

    return cnk_api_shows_key(r) ? CNK_HOLDER_ADMIN : CNK_HOLDER_ANYBODY;
}

bool cnk_api_are_too_many(const cnk_http_request *r, size_t count) {
    if (count < CNK_API_WAITING_MAX) return false;

    return cnk_api_holder(r) != CNK_HOLDER_ADMIN ||
           count >= CNK_API_WAITING_MAX + cnk_holder_reserve(CNK_API_WAITING_MAX);
}

int cnk_api_share_begin(api_share *share, cnk_http_request *r, bool may_wait) {
    const cnk_holder holder = cnk_api_holder(r);
    const cnk_http_refusal *refusal = cnk_http_claim(r->waiter, holder);
    if (refusal) return cnk_http_refuse(r, refusal->status, refusal->why);
    if (!may_wait || !cnk_holder_is_tenant(holder)) return 0;

    cnk_holdings *waiting = &cnk_api_of(r)->waiting;
    if (cnk_holdings_exceed(waiting, holder, 1, CNK_API_WAITING_MAX))
        return cnk_http_refuse(r, 429, CNK_SHARE_USED_UP("the requests under way") "; try again");

    cnk_holdings_add(waiting, holder, 1);
    share->waiting = holder;
    return 0;
}

void cnk_api_share_end(api_share *share, const cnk_http_request *r) {
    if (share->waiting) cnk_holdings_add(&cnk_api_of(r)->waiting, share->waiting, -1);
    share->waiting = 0;
}

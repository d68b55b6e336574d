/* Stands in for the web page, after `configure --without-console`. */
#include "http/console/routes.h"

#include "assembly/stubs/refuse.h"
#include "platform/http/accept.h"

static bool wants_page(const cnk_http_request *r, const cnk_api_match *m) {
    (void)m;
    return cnk_http_accepts(cnk_api_header(r, "Accept"), "text/html");
}

const cnk_api_table cnk_console_routes =
    CNK_ABSENT_TABLE({CNK_ABSENT_ROUTE("/", CONSOLE), .applies = wants_page}, {CNK_ABSENT_ROUTE("/_page/*", CONSOLE)});
const cnk_api_table cnk_console_file_routes = CNK_ABSENT_NO_ROUTES;
const cnk_api_table cnk_console_login_routes = CNK_ABSENT_NO_ROUTES;

void cnk_console_close(cnk_console *console) { (void)console; }
void cnk_console_free(cnk_console *console) { (void)console; }

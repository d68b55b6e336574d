/* Stands in for the web page, after `configure --without-console`. */
#include "http/console/console.h"

#include "node/absent/refuse.h"

int cnk_console_serve_file(cnk_console *console, cnk_http_request *r) {
    cnk_text accept = {NULL, 0};
    accept.len = cnk_http_header(r->head, "Accept", &accept.p);
    const bool is_page = strcmp(r->path, "/") == 0 && accept.p && memmem(accept.p, accept.len, "text/html", 9);
    return is_page ? cnk_absent_refuse(r, CNK_PART_CONSOLE) : cnk_console_serve(console, r);
}

int cnk_console_serve(cnk_console *console, cnk_http_request *r) {
    (void)console;
    return cnk_absent_path_begins(r, "/_page/") ? cnk_absent_refuse(r, CNK_PART_CONSOLE) : CNK_HTTP_ELSEWHERE;
}

void cnk_console_close(cnk_console *console) { (void)console; }
void cnk_console_free(cnk_console *console) { (void)console; }

/* See fixture_verdict.h. It speaks plain HTTP, as the command does. */
#include "fixture_verdict.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/http_client.h"
#include "common/program.h"

enum { ADDRESS_BYTES = 300 };

/* The status is 0 if no response has come. */
static http_response post(const http_address *at, const char *admin_key, const char *verb) {
    http_response response = {0};
    connection c;
    if (!connection_open(&c, at->host, at->port, http_timeout_s * 1000, (char[CONNECTION_WHY_BYTES]){0}))
        return response;

    if (dprintf(c.fd,
                "POST /_test/%s HTTP/1.1\r\nHost: localhost\r\nAccept: application/json\r\nConnection: close\r\n"
                "X-API-Key: %s\r\nContent-Length: 2\r\n\r\n{}",
                verb, admin_key) > 0)
        response.all = http_receive_all(connection_receive, &c);
    connection_close(&c);

    char *head_end = response.all ? strstr(response.all, "\r\n\r\n") : NULL;
    if (!head_end) return response;

    response.status = (int)strtol(response.all + strcspn(response.all, " "), NULL, 10);
    response.body = head_end + 4;
    return response;
}

bool fixture_verify(cnk_text address, const char *admin_key) {
    char text[ADDRESS_BYTES];
    snprintf(text, sizeof text, "%.*s", (int)address.len, address.p);

    char *colon = strrchr(text, ':');
    if (!colon) return true;

    *colon = '\0';
    const http_address at = {text + (text[0] == '['), colon + 1};
    text[strcspn(text, "]")] = '\0';

    /* Controls that are off also respond to verify with 409, so a control that judges nothing comes first. */
    http_response response = post(&at, admin_key, "faults");
    const bool lacks_controls = response.status / 100 == 4;
    if (response.status == 200) {
        free(response.all);
        response = post(&at, admin_key, "verify");
    }

    const bool passes = lacks_controls || response.status == 200;
    if (response.status == 0)
        (void)program_fail("cannot verify the command's faults", "the broker does not respond");
    else if (!passes)
        http_print_error(&response);

    free(response.all);
    return passes;
}

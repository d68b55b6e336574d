/* IP addresses as numbers of 16 bytes, the highest first, so that memcmp orders them. IPv4 lies in ::ffff:0:0/96 (RFC 4291, 2.5.5.2). */
#ifndef CNK_SEARCH_ADDRESS_H
#define CNK_SEARCH_ADDRESS_H

#include <stdbool.h>

#include "platform/base/bytes.h"

enum { IP_BYTES = 16, IP_TEXT_BYTES = 48 };

bool cnk_ip_read(cnk_text text, uint8_t ret_ip[IP_BYTES]); /* false: the text is no address */
/* The first and the last address of a network such as 10.0.0.0/8. False: the text is no network. */
bool cnk_ip_network_read(cnk_text text, uint8_t ret_first[IP_BYTES], uint8_t ret_last[IP_BYTES]);
cnk_text cnk_ip_text(const uint8_t ip[IP_BYTES], char room[IP_TEXT_BYTES]); /* in its shortest spelling */
int cnk_ip_compare(cnk_text a, cnk_text b);                                 /* 0 if one of them is no address */

#endif

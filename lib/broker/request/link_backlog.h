/* The text of a produce that a full backlog refuses. */
#ifndef CNK_REQUEST_LINK_BACKLOG_H
#define CNK_REQUEST_LINK_BACKLOG_H

#define CNK_LINK_BACKLOG_WHY "The link's backlog is full. Wait until it is sent, or raise the link's backlog.bytes"

#endif

/* The text of a produce that a link's option backlog.bytes refuses. */
#ifndef CNK_CONF_LINK_BACKLOG_H
#define CNK_CONF_LINK_BACKLOG_H

#define CNK_LINK_BACKLOG_WHY "The link's backlog is full. Wait until it is sent, or raise the link's backlog.bytes"

#endif

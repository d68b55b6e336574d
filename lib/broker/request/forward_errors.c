/* The errors of forwarded calls: which ones may pass (E6), and their texts. Any thread. */
#include <stdio.h>

#include "broker/request/forward.h"
#include "broker/request/op_forward.h"

bool cnk_request_forward_mends(int error) {
    switch (error) {
    case CHRONIK_ENOTLEADER:
    case CHRONIK_ELEADERUNAVAILABLE:
    case CHRONIK_EOFFSETUNAVAILABLE:
    case CHRONIK_ENOTCOORDINATOR:
    case CHRONIK_ECOORDINATORUNAVAILABLE:
    case CHRONIK_ECOORDINATORLOADING:
    case CHRONIK_EUNKNOWNTOPIC: /* only current metadata decides that */
    case CHRONIK_EUNKNOWNTOPICID:
    case CHRONIK_ESTORAGE: return true;
    default: return false;
    }
}

bool cnk_request_forward_retriable(int error) {
    switch (error) {
    case CHRONIK_ECLOSED:
    case CHRONIK_ESHUTDOWN:
    case CHRONIK_ECANCELED:
    case CHRONIK_EAGAIN:
    case CHRONIK_EFENCEDEPOCH:
    case CHRONIK_EUNKNOWNEPOCH: return true;
    default: return cnk_request_forward_mends(error);
    }
}

/* Continues a sentence that begins with the node. NULL: the error is the operation's own. */
static const char *failure_of(int error) {
    switch (error) {
    case CHRONIK_ETIMEDOUT: return "did not answer in time. Check that it runs, and that its data port can be reached";
    case CHRONIK_ELEADERUNAVAILABLE:
    case CHRONIK_ECOORDINATORUNAVAILABLE:
        return "is not available, and no other node has taken over. Check that a majority of the replicas is up";
    default: return NULL;
    }
}

const char *cnk_broker_forward_why(int error, int32_t node, char ret_why[CNK_FORWARD_WHY_BYTES]) {
    const char *failure = failure_of(error), *text = chronik_strerror(error);
    if (error == CHRONIK_ELEADERUNAVAILABLE || error == CHRONIK_ECOORDINATORUNAVAILABLE)
        text = "no leader is known. Check that a majority of the replicas is up";
    if (node < 0)
        snprintf(ret_why, CNK_FORWARD_WHY_BYTES, "%s", text);
    else if (failure)
        snprintf(ret_why, CNK_FORWARD_WHY_BYTES, "node %d %s", (int)node, failure);
    else
        snprintf(ret_why, CNK_FORWARD_WHY_BYTES, "node %d: %s", (int)node, text);
    return ret_why;
}

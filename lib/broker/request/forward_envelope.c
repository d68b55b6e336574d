/* See forward_envelope.h. */
#include "broker/request/forward_envelope.h"

const cnk_field cnk_request_envelope_fields[] = {
    {CNK_FIELD(1, UUID, cnk_forward_envelope, topic_id)},
    {CNK_FIELD(2, INT, cnk_forward_envelope, partition)},
    {CNK_FIELD(3, UINT, cnk_forward_envelope, stream)},
    {CNK_FIELD(4, INT, cnk_forward_envelope, leader_epoch)},
    {CNK_FIELD(5, UINT, cnk_forward_envelope, image_version)},
    {CNK_FIELD(6, UINT, cnk_forward_envelope, left_ms)},
    {CNK_FIELD(7, UINT, cnk_forward_envelope, asker), .limit = CNK_ANYWHERE_KINDS},
    {CNK_FIELD(8, TEXT, cnk_forward_envelope, principal)},
    {CNK_FIELD(9, TEXT, cnk_forward_envelope, host)},
    {CNK_FIELD(10, TEXT, cnk_forward_envelope, client_id)},
    {CNK_FIELD(11, TEXT, cnk_forward_envelope, listener)},
    {0},
};

const cnk_field cnk_request_outcome_fields[] = {{CNK_FIELD(1, ERROR, cnk_forward_outcome, error)}, {0}};

/* Names the members of a share group that have a partition with waiting records, and do not fetch them. */
#ifndef CNK_CLIENT_STALLED_MEMBERS_H
#define CNK_CLIENT_STALLED_MEMBERS_H

#include "broker/service/queue_survey.h"

/* Copies the group's members to the survey's arena. Call it before the survey runs. Returns 0 or ENOMEM. */
int cnk_client_stalled_members_note(cnk_queue_survey *survey, const cnk_group_description *group);
/* Adds their names to the trouble of a finished survey's rows. Returns 0 or ENOMEM. */
int cnk_client_stalled_members_add(cnk_queue_survey *survey);

#endif

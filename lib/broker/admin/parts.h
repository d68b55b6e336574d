/* The options of a topic that ask for a part which `configure` can leave out. Shard 0's thread. */
#ifndef CNK_ADMIN_PARTS_H
#define CNK_ADMIN_PARTS_H

#include "broker/admin/admin.h"

/* Refuses all items if one of them newly asks for a missing part, and then returns true. */
bool cnk_admin_refuse_missing_parts(cnk_admin *admin, const cnk_meta_image *image);

#endif

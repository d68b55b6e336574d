/* The bytes that a pack's writer has put on the disk. */
#ifndef CNK_SEGMENT_PACK_WRITTEN_H
#define CNK_SEGMENT_PACK_WRITTEN_H

#include "storage/segment/pack.h"

/* Returns the bytes written since the last call. */
uint64_t cnk_pack_writer_take_written(cnk_pack_writer *w);

#endif

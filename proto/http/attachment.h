/* SPDX-License-Identifier: Apache-2.0 */
/* attachment.h: the response head for a file from a peer, which a browser must never run as a page. */
#ifndef P2POS_HTTP_ATTACHMENT_H
#define P2POS_HTTP_ATTACHMENT_H

#include "proto/base/buf.h"

#define ATTACHMENT_PICTURE_SUFFIX ".picture" /* the spool has the copy of a sent picture as ROOT.picture */

#define ATTACHMENT_START_BYTES 16 /* enough to recognise each image format */

/* Returns the media type of a raster image that starts with these bytes, or NULL. SVG can contain scripts, and is not
 * recognised. */
const char *attachment_image_type(struct bytes start);

/* Appends the head. `image_type` is a result of attachment_image_type(). `out` must have no size limit. */
void attachment_put_head(struct buf *out, const char *name, uint64_t size, const char *image_type);

#endif

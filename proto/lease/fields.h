/* SPDX-License-Identifier: Apache-2.0 */
/* fields.h: JSON fields that the two lease codecs share. Private to proto/lease.
 *
 * A writer appends `,"key":value`, or nothing for a zero value. A reader gives the zero value for an absent field. All
 * return 0 on success. */
#ifndef P2POS_LEASE_FIELDS_H
#define P2POS_LEASE_FIELDS_H

#include "proto/lease/wire.h"
#include "proto/p2pos/json.h"

int field_put_number(struct buf *out, const char *key, uint64_t value);
int field_put_flag(struct buf *out, const char *key, bool value);
int field_put_peer(struct buf *out, const char *key, const struct peer_id *id);
int field_put_list(struct buf *out, const struct lease_list *list);

int field_get_number(const json_t *o, const char *key, uint64_t *ret);
int field_get_ms(const json_t *o, const char *key, int64_t max, int64_t *ret);
/* The index of the field's text in `words`. An absent field is an error. */
int field_get_word(const json_t *o, const char *key, const char *const *words, size_t count, unsigned *ret);
/* The reason is only displayed, and a later version may have more of them, so an unknown one is no error. */
enum leases_why field_get_why(const json_t *o);
int field_get_name(const json_t *o, char ret[LEASE_NAME_SIZE]);
int field_get_list(const json_t *o, struct lease_list *ret);

#endif

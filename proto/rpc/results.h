/* SPDX-License-Identifier: Apache-2.0 */
/* results.h: the notation in which the files results_*.c declare the results of the methods and the events.
 *
 * rpc.discover, rpc.describe, the method reference, the web UI's types and the readers of proto/view come from these
 * declarations, and the tests check real replies against them. Run `make generated` after a change.
 *
 * Declarations:
 *   TYPE(Name, about)               an object; its fields follow
 *   ENUM(Name, "a b c", about)      one of these strings
 *   STRING(Name, about)             a string in a particular format
 *   RESULT(method, about)           the result of a method; its fields follow
 *   RESULT_IS(method, Name, about)  the result of a method is a named type
 *   EVENT(type, about)              an event; its fields follow, apart from those of EventHeader
 *
 * Fields:
 *   FIELD(name, type, about)        always present
 *   ADDED(name, type, about)        always present, but clients also meet the previous release, which lacks it
 *   OPTIONAL(name, type, about)     may be absent
 *   INCLUDE(Name)                   all fields of another TYPE
 *
 * A type is text, bool, uint, int, real, object, any, or a declared Name. [T] is an array of T, {T} is an object with
 * arbitrary keys and values of type T, and T|null may be null. Types contain no spaces. An Id implies the optional
 * field with the peer's name, such as `holder_name`.
 *
 * `about` is Markdown, with links relative to docs/reference. It is empty if the name says enough. For a result, it
 * adds to the method's purpose in methods.h.
 *
 * Each file is one string, because a table of pointers would be three times as large in the program. A row is a
 * letter and three NUL-terminated strings; schema.c reads them. */
#ifndef P2POS_RPC_RESULTS_H
#define P2POS_RPC_RESULTS_H

#define RPC_ROW(kind, name, type, about) kind name "\0" type "\0" about "\0"

#define TYPE(name, about)             RPC_ROW("T", #name, "", about)
#define ENUM(name, values, about)     RPC_ROW("E", #name, values, about)
#define STRING(name, about)           RPC_ROW("S", #name, "", about)
#define RESULT(method, about)         RPC_ROW("R", #method, "", about)
#define RESULT_IS(method, name, about) RPC_ROW("R", #method, #name, about)
#define EVENT(type, about)            RPC_ROW("V", #type, "", about)
#define FIELD(name, type, about)      RPC_ROW("f", #name, #type, about)
#define ADDED(name, type, about)      RPC_ROW("a", #name, #type, about)
#define OPTIONAL(name, type, about)   RPC_ROW("o", #name, #type, about)
#define INCLUDE(name)                 RPC_ROW("i", #name, "", "")

extern const char rpc_results_node[];
extern const char rpc_results_cluster[];
extern const char rpc_results_service[];
extern const char rpc_results_messages[];
extern const char rpc_results_diagnose[];
extern const char rpc_results_events[];

#endif

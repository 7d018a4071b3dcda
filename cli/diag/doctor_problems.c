/* SPDX-License-Identifier: Apache-2.0 */
/* Turns the daemon's problems into checks of `doctor`. Scripts rely on the names of the checks, and on which fail. */
#include <string.h>

#include "cli/diag/doctor.h"
#include "cli/ui/out.h"
#include "cli/ui/overview.h"
#include "proto/diagnose/problem.h"

static const json_t *get_proof(const json_t *status)
{
	return json_object_get(json_object_get(status, "cluster"), "admin_proof");
}

/* A revoked proof has no days left either. */
static bool has_proof_expired(const json_t *proof)
{
	return out_number(proof, "days_left") < 0 && !json_is_true(json_object_get(proof, "revoked"));
}

/* The daemon's problem is the same before and after the certificate expires. Both times are in UTC. */
static bool is_certificate_unusable(const json_t *status)
{
	const json_t *wss = json_object_get(status, "wss");

	return json_is_string(json_object_get(wss, "fault")) ||
	       strcmp(out_text(wss, "valid_to"), out_text(status, "generated_at")) <= 0;
}

static bool is_note(const json_t *problem, enum problem_id id, const json_t *status)
{
	if (id == PROBLEM_ADMIN_PROOF_EXPIRED) /* it fails also if it was meant to expire, but not after a renewal */
		return !has_proof_expired(get_proof(status));
	/* The first line and the check `state` report these, and a small cluster is built that way. */
	if (id == PROBLEM_UNCONFIGURED || id == PROBLEM_NO_TOLERANCE || id == PROBLEM_TOLERANCE_UNKNOWN)
		return true;
	return strcmp(out_text(problem, "level"), "note") == 0;
}

static void add_problem(struct doctor *d, const json_t *problem, const json_t *status)
{
	static const char renew[] =
		"renew the proof: p2posctl admin proof renew @admin.proof --system-key @system.key --out admin.proof; "
		"then sign the membership again: p2posctl member re-sign --admin-key @admin.key";
	const json_t *outage = json_object_get(json_object_get(status, "lease_status"), "problem");
	const char *text = out_text(problem, "text"), *remedy = json_string_value(json_object_get(problem, "remedy"));
	const enum problem_id id = problem_parse(out_text(problem, "code"));

	if (is_note(problem, id, status) && json_is_true(json_object_get(problem, "is_cause")))
		return; /* it is the text of the check `state` */
	if (json_is_true(json_object_get(problem, "in_service")))
		return; /* the check `service` has it, with the cause */
	if (id == PROBLEM_RECORDS_OUTDATED || id == PROBLEM_ANNOUNCE_OUTDATED)
		return; /* the checks `dns` and `announce` have them */
	if (is_note(problem, id, status))
		doctor_say(d, DOCTOR_OK, "note", NULL, "%s", text);
	else if (id == PROBLEM_LEASES_UNAVAILABLE)
		doctor_say(d, DOCTOR_FAIL, "leases", json_string_value(json_object_get(outage, "fix")), "%s", text);
	else if (id == PROBLEM_LEASE_VACANT)
		doctor_say(d, DOCTOR_WARN, "leases", remedy, "%s", text);
	else if (id == PROBLEM_ADMIN_PROOF_EXPIRED)
		doctor_say(d, DOCTOR_FAIL, "admin proof", renew, "%s", text);
	else if (id == PROBLEM_ADMIN_PROOF_ENDS)
		doctor_say(d, DOCTOR_WARN, "admin proof", renew, "%s", text);
	else if (id == PROBLEM_CERTIFICATE)
		doctor_say(d, is_certificate_unusable(status) ? DOCTOR_FAIL : DOCTOR_WARN, "certificate", remedy, "%s",
			text);
	else if (id == PROBLEM_CLOCK_SKEW)
		doctor_say(d, DOCTOR_FAIL, "clock offset",
			"timedatectl set-ntp true; to correct the clock immediately: chronyc makestep", "%s", text);
	else
		doctor_say(d, DOCTOR_WARN, id == PROBLEM_JOB_FAILED ? "job" : "problem", remedy, "%s", text);
}

static bool lacks_check(const struct doctor *d, const char *name)
{
	return !doctor_is_repeated(d->checks, json_array_size(d->checks), NULL, "name", name);
}

void doctor_list_problems(struct doctor *d, const json_t *status, const struct view_status *view)
{
	const json_t *problems = json_object_get(status, "problems"), *wss = json_object_get(status, "wss");
	const json_t *proof = get_proof(status);
	char voters[OVERVIEW_VOTERS_SIZE];

	if (!problems) {
		doctor_say(d, DOCTOR_FAIL, "problem", NULL, "p2posd is too old to list its problems");
		return;
	}
	for (size_t i = 0; i < json_array_size(problems); i++)
		add_problem(d, json_array_get(problems, i), status);
	if (view->leases.is_used && view->leases.vacant_count == 0 && lacks_check(d, "leases"))
		doctor_say(d, DOCTOR_OK, "leases", NULL, "%s",
			overview_describe_voters(json_object_get(status, "lease_status"), voters));
	/* After a revocation, the snapshot keeps the revoked proof. The daemon lists no problem for that. */
	if (json_is_true(json_object_get(proof, "revoked")))
		doctor_say(d, DOCTOR_WARN, "admin proof",
			"sign the membership as another admin; create one if none is left",
			"the admin that signed the membership is revoked");
	if (json_is_object(proof) && lacks_check(d, "admin proof"))
		doctor_say(
			d, DOCTOR_OK, "admin proof", NULL, "valid for %lld more days", out_number(proof, "days_left"));
	if (json_is_object(wss) && lacks_check(d, "certificate"))
		doctor_say(d, DOCTOR_OK, "certificate", NULL, "valid for %lld more days", out_number(wss, "days_left"));
	if (view->online_count > 1 && lacks_check(d, "clock offset"))
		doctor_say(d, DOCTOR_OK, "clock offset", NULL, "p2posd has found no offset of more than 2 s");
}

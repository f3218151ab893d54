package peerstate

import (
	"fmt"

	"github.com/nexixai/agentos/api/client"
)

// CountFeatures says how many of the features that this cluster has asked for were agreed.
func CountFeatures(node *client.KnownPeer) string {
	agreed := len(node.Agreement.Features)

	switch {
	case agreed == 0:
		return "none"
	case node.Source == "member": // nothing is asked of a member, so nothing is reported as missing
		return fmt.Sprint(agreed)
	case len(node.Agreement.Missing) == 0:
		return fmt.Sprintf("all %d", agreed)
	}
	return fmt.Sprintf("%d of %d", agreed, agreed+len(node.Agreement.Missing))
}

// WithoutFeature says in a clause what the lack of a feature prevents. It returns "" for other
// names, such as the names of versions and limits.
func WithoutFeature(name string) string {
	return map[string]string{
		"tenant_isolation": "the negotiation fails, so the peer gets no runs",
		"runs_forward":     "the peer takes no runs",
		"events_stream":    "the peer gets no runs, because you couldn't follow them",
		"origin_run_ids":   "the peer gets no runs, because one could execute twice",
		"forward_stream":   "a run's first event arrives one round trip later",
		"events_ingest":    "programs can't push a run's events to the peer",
		"unknown_events":   "the peer fails its run if it gets an event of a newer type",
		"run_limits":       "the peer gets no runs that limit their tokens or cost",
		"input_files":      "the peer gets no runs with files",
		"output_schema":    "the peer gets no runs with an output schema",
		"approve_all":      "the peer gets no runs that need approval of every tool call",
		"run_resume":       "the peer gets no runs that resume an earlier run",
		"run_deletion":     "the peer gets no requests to delete a user's data",
		"chat_input":       "the peer gets no runs with system messages or client tools",
		"input_messages":   "the peer takes only the first turn of a conversation",
		"run_waiting":      "runs there can't wait for a person, a timer or an agent",
		"edited_approvals": "approvers can't edit a call's input",
		"subcontracting":   "runs can't pass or wait along a chain through the peer",
		"offers":           "the peer can't set or accept a price",
		"accepted_schema":  "as a seller, the peer executes a run whatever output schema you have accepted",
		"introductions":    "other organisations can't be introduced to the peer",
		"tunnel":           "the peer can't send runs to a cluster that only dials out",
		"reattach":         "you must pair again if the peer is restored from a backup",
		"tool_hosting":     "nothing is lost, because the name is only reserved",
		"check":            "a test of the peering skips its test runs",
		"final_ack":        "a result that arrives too late isn't marked as late",
		"receipts":         "runs aren't signed, and appear on no statement",
		"buyer_faults":     "as a seller, the peer charges for some failures that are otherwise free",
		"refined_fees":     "as a seller, the peer charges for some failures of tools and limits",
		"time_limits":      "runs can't adopt the time limit of the peer's agent",
		"settlement":       "lost runs aren't void, and disputes can't be adjusted",
	}[name]
}

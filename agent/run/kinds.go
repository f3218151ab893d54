package run

import (
	"encoding/json"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// DeclareExports declares the keys of runs that are part of a tenant's export.
func DeclareExports(reg *storage.Registry) {
	const t = "tenant/{tenant}/"
	tenancy.DeclareExported(reg, "run", t+"runs/{run}", func(e tenancy.Entry) (any, error) {
		return ReadRun(e.Reader, KeysOf(e.TenantID, e.Parts[0]), true)
	})
	tenancy.DeclareExported(reg, "event", t+"runs/{run}/events/{sequence}", exportEvents)
	tenancy.DeclareExported(reg, "call", t+"runs/{run}/calls/{call}", tenancy.ExportJSON(tenancy.Whole[Call]))
	tenancy.DeclareExported(reg, "conversation", t+"conversation/{id}", func(e tenancy.Entry) (any, error) {
		c := struct {
			ID string `json:"conversation_id"`
			ConversationRecord
		}{ID: e.Parts[0]}
		return &c, json.Unmarshal(e.Value, &c.ConversationRecord)
	})
}

// DeclareKeys declares the keys of runs that are not exported. Lists are ordered by {ms}, a Unix
// time in milliseconds.
func DeclareKeys(reg *storage.Registry) {
	const t = "tenant/{tenant}/"
	tenancy.Derived.Declare(reg,
		t+"runs/{run}/state",
		t+"runs/{run}/waiting",       // what the run waits for, if its worker has to wait long
		t+"runs/{run}/turns/{event}", // what a model's vendor wants back after an answer, until the run ends
		t+"runs/{run}/forward",       // where the run goes, if another organisation executes it
		t+"runs/{run}/origin",        // where the run came from, if it is another organisation's
		t+"runs/{run}/veil",          // written by nodes of the first release; see inbound_end.go
		t+"runs/{run}/limit",         // the counter of a run with limits
		t+"runs/{run}/account",       // what the run has reserved in the counters above it, and its price
		t+"runs/{run}/tool-sessions", // its sessions with MCP servers, until the run ends
		t+"runs/{run}/caller",        // the call of a model API that waits for its answer
		t+"runs/{run}/charges",       // the prices that it holds for calls of outside agents
		t+"runs/{run}/ended-calls/{call}",
		t+"run-chat/{dialogue}/{number}", // by which retries of such calls find their runs
		t+"run-list/{ms}/{run}",
		t+"run-agent/{agent}/{ms}/{run}",
		t+"run-status/{status}/{ms}/{run}",
		t+"run-label/{hash}/{ms}/{run}",
		t+"run-user/{hash}/{ms}/{run}",
		t+"run-conversation/{first run}/{ms}/{run}",
		t+"run-parent/{parent}/{ms}/{run}",
		t+"run-call/{ms}/{run}/{call}",
		t+"run-key/{hash}", // idempotency keys
		t+"quota/grant/{peering}/{origin tenant}",
		t+"grant-run/{peering}/{origin tenant}/{child or held or upload}/{ms}/{run}",
		t+"tool-offers/{queue}",
		deadlineKeys+"{ms}/{tenant}/{run}",           // when to check a run
		RelayWaitKeys+"{tenant}/{run}",               // a forwarded run that no node relays at the moment
		inboundKeys+"{trust domain}/{cluster}/{run}", // a InboundNote
		MarkerKeys+"{tenant}/{run}/{side}",
		NewsKeys+"{peering}/{origin tenant}/{tenant}/{run}",
		ToolCallKeys+"{tenant}/queue/{queue}/{ms}/{run}/{call}",
		ToolCallKeys+"{tenant}/worker/{worker}/{call}",
		ToolCallKeys+"{tenant}/reserved/{worker}/{ms}/{run}/{call}",
		ToolWorkerKeys+"{tenant}/{worker}",
		toolWorkerDue+"{ms}/{tenant}/{worker}",
		taskPollKeys+"{ms}/{tenant}/{run}/{call}",
		taskPollKeys+"{ms}/{tenant}/{run}/{call}/cancel",
	)
	tenancy.Platform.Declare(reg,
		inboundCount+"{trust domain}/{cluster}",
		inboundOrder+"{ms}/{trust domain}/{cluster}/{run}",
	)
}

// exportEvents returns a line for each event in a record of a journal.
func exportEvents(e tenancy.Entry) (any, error) {
	var lines tenancy.Lines
	for _, envelope := range event.Unpack(event.JournalPrefix(e.TenantID, e.Parts[0])+e.Parts[1], e.Value) {
		var wrapped struct{ Event json.RawMessage }
		if err := json.Unmarshal(envelope, &wrapped); err != nil {
			return nil, err
		}
		lines = append(lines, wrapped.Event)
	}
	return lines, nil
}

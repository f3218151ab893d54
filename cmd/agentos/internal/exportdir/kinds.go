package exportdir

import "slices"

// Use says what an import does with a kind of record.
type Use int

// The zero value is no Use, so that a new kind has to choose one.
const (
	// Imported records are written to the tenant.
	Imported Use = iota + 1
	// Consulted records are only read, to decide what may be imported.
	Consulted
	// LeftBehind records can't be imported. The summary of an import counts them.
	LeftBehind
	// Part records belong to a record that is left behind, and aren't counted.
	Part
)

// Kind is one kind of record of an export.
type Kind struct {
	// Member is what a node calls the kind's lines.
	Member string
	File   string
	Use    Use
}

// Kinds returns all kinds, in the order in which an export lists its files.
func Kinds() []Kind {
	return []Kind{
		{"tenant", "tenant.jsonl", Consulted},
		{"agent", "agents.jsonl", Imported},
		{"agent_revision", "agent-revisions.jsonl", LeftBehind},
		{"tool", "tools.jsonl", Imported},
		{"run", "runs.jsonl", LeftBehind},
		{"event", "events.jsonl", Part},
		{"call", "calls.jsonl", Part},
		{"conversation", "conversations.jsonl", LeftBehind},
		{"memory", "memory.jsonl", Imported},
		{"customer_memory", "customer-memory.jsonl", Consulted},
		{"file", "files.jsonl", LeftBehind},
		{"file_content", "file-contents.jsonl", Part},
		{"response", "responses.jsonl", LeftBehind},
		{"response_content", "response-contents.jsonl", Part},
		{"schedule", "schedules.jsonl", Imported},
		{"budget", "budgets.jsonl", Imported},
		{"webhook", "webhooks.jsonl", Imported},
		{"delivery", "deliveries.jsonl", LeftBehind},
		{"ruleset", "rulesets.jsonl", Imported},
		{"route", "routes.jsonl", Imported},
		{"offer", "offers.jsonl", LeftBehind},
		{"key", "keys.jsonl", LeftBehind},
		{"usage", "usage.jsonl", LeftBehind},
		{"sale", "sales.jsonl", LeftBehind},
		{"audit_retention", "audit-retention.jsonl", Consulted},
		{"audit_record", "audit.jsonl", LeftBehind},
		{"audit_head", "audit-head.jsonl", Consulted},
		{"unreadable", "unreadable.jsonl", Consulted},
	}
}

// KindOf returns the kind whose lines have this name.
func KindOf(member string) (k Kind, found bool) {
	all := Kinds()

	i := slices.IndexFunc(all, func(k Kind) bool { return k.Member == member })
	if i < 0 {
		return k, false
	}
	return all[i], true
}

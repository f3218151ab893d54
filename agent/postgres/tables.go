package postgres

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// table is a table of the schema agentos.
type table struct {
	name string
	// columns are names with their types. The first keys of them identify a row.
	columns []string
	keys    int
	// replaced says when a row replaces the one with its key; "" means never.
	replaced string
	monthly  bool // events are in partitions by the month in which their run was created, by the column run_created_at
	// sources is a pattern for LIKE. It matches the rows in positions that say what this table has, or is "".
	sources string
}

var (
	runsTable = &table{
		name: "runs", keys: 3, sources: checkpointSource,
		replaced: "excluded.last_sequence >= agentos.runs.last_sequence",
		columns: []string{
			"cluster_id text", "tenant_id text", "run_id text", "agent_id text", "status text", "created_at timestamptz",
			"started_at timestamptz", "completed_at timestamptz", "organization text", "conversation_id text",
			"parent_run_id text", "steps bigint", "tool_calls bigint", "model_calls bigint",
			"input_tokens bigint", "output_tokens bigint", "cost_usd numeric", "error_code text", "last_sequence bigint",
		},
	}
	eventsTable = &table{name: "events", keys: 5, monthly: true, sources: checkpointSource, columns: []string{
		"cluster_id text", "tenant_id text", "run_id text", "sequence bigint", "run_created_at timestamptz", "time timestamptz", "type text", "event json",
	}}
	// contentTable exists only with Options.Content.
	contentTable = &table{
		name: "run_content", keys: 3, sources: checkpointSource,
		replaced: "excluded.last_sequence >= agentos.run_content.last_sequence",
		columns: []string{
			"cluster_id text", "tenant_id text", "run_id text", "principal_id text", "user_id text", "labels json", "input json", "output json",
			"charge_usd numeric", "last_sequence bigint",
		},
	}
	// ownersTable lets a deletion find the runs of a user or a buyer after they have left the store.
	ownersTable = &table{name: "run_owners", keys: 3, columns: []string{
		"cluster_id text", "tenant_id text", "run_id text", "origin text", "user_hash text", "created_at timestamptz",
	}}
	// Usage is copied again and again, and an equal row that is written leaves work for the database.
	usageTable = &table{name: "usage", keys: 7, replaced: "agentos.usage.* IS DISTINCT FROM excluded.*", columns: []string{
		"cluster_id text", "tenant_id text", "day date", "principal_id text", "agent_id text", "model text", "operation text",
		"requests bigint", "input_tokens bigint", "output_tokens bigint", "cost_usd numeric", "estimated boolean",
	}}
	auditTable = &table{name: "audit", keys: 3, sources: "audit/%", columns: []string{
		"cluster_id text", "tenant_id text", "sequence bigint", "time timestamptz", "principal_id text", "action text", "resource text", "outcome text", "record json",
	}}
	positionsTable = &table{name: "positions", keys: 2, replaced: "excluded.position > agentos.positions.position", columns: []string{
		"cluster_id text", "source text", "position bigint",
	}}
	refusedTable = &table{name: "refused", keys: 3, columns: []string{"cluster_id text", "table_name text", "row_key text", "sqlstate text", "refused_at timestamptz"}}

	// tables are created in this order.
	tables = []*table{positionsTable, runsTable, eventsTable, usageTable, auditTable, refusedTable, ownersTable}
)

// names returns the columns without their types.
func (t *table) names() []string {
	all := make([]string, len(t.columns))
	for i, c := range t.columns {
		all[i], _, _ = strings.Cut(c, " ")
	}
	return all
}

// lookup returns an expression that is NULL unless the table exists.
func (t *table) lookup() string { return "to_regclass('agentos." + t.name + "')" }

// create returns the statements that create the table. Somebody may have dropped it, so they also
// reset the positions of all clusters, which then copy their rows again.
func (t *table) create() string {
	s := fmt.Sprintf("CREATE TABLE IF NOT EXISTS agentos.%s (%s, PRIMARY KEY (%s))", t.name, strings.Join(t.columns, ", "), strings.Join(t.names()[:t.keys], ", "))
	if t.monthly {
		s += " PARTITION BY RANGE (run_created_at)"
	}
	if t.sources != "" {
		s += "; UPDATE agentos.positions SET position = 0 WHERE source LIKE '" + t.sources + "'"
	}
	return s
}

// insert returns the statement that inserts rows, whose columns are its parameters: lists of texts, so that one statement takes any number of rows.
func (t *table) insert() string {
	names := t.names()
	values, lists := make([]string, len(names)), make([]string, len(names))
	for i, c := range t.columns {
		_, kind, _ := strings.Cut(c, " ")
		values[i], lists[i] = "new."+names[i]+"::"+kind, fmt.Sprintf("$%d::text[]", i+1)
	}
	s := fmt.Sprintf("INSERT INTO agentos.%s (%s) SELECT %s FROM unnest(%s) AS new(%s) ON CONFLICT ", t.name, strings.Join(names, ", "),
		strings.Join(values, ", "), strings.Join(lists, ", "), strings.Join(names, ", "))
	if t.replaced == "" {
		return s + "DO NOTHING"
	}
	set := slices.Clone(names[t.keys:])
	for i, name := range set {
		set[i] = name + " = excluded." + name
	}
	return fmt.Sprintf("%s(%s) DO UPDATE SET %s WHERE %s", s, strings.Join(names[:t.keys], ", "), strings.Join(set, ", "), t.replaced)
}

// partition returns the name of the partition for a month, and the statement that creates it.
func (t *table) partition(month time.Time) (name, create string) {
	first := time.Date(month.Year(), month.Month(), 1, 0, 0, 0, 0, time.UTC)
	name = fmt.Sprintf("%s_%s", t.name, first.Format("2006_01"))
	return name, fmt.Sprintf("CREATE TABLE IF NOT EXISTS agentos.%s PARTITION OF agentos.%s FOR VALUES FROM ('%s') TO ('%s')",
		name, t.name, first.Format(time.RFC3339), first.AddDate(0, 1, 0).Format(time.RFC3339))
}

// Package feature maps each feature to the store version that introduced it. During an upgrade, a
// member of an earlier release may still have to read the store, so code that writes a newer layout
// or proposes a newer command first calls Require or Check on its feature.
package feature

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// Floor is the store version of the previous release. A node uses no store below it, so code needs no
// gate for what that version has.
const Floor = 21

// A Feature is a capability that all members of a cluster have to support. Its value is the store
// version that introduced it.
type Feature int

// The features, by store version.
const (
	ConnectedBackends Feature = 2

	AgentRevisions Feature = 3
	Conversations  Feature = 3
	OutputSchemas  Feature = 3
	Schedules      Feature = 3
	ToolWorkers    Feature = 3
	WaitingRuns    Feature = 3 // runs that wait for calls, and the quota on them
	Webhooks       Feature = 3

	Files           Feature = 4
	IdempotentFetch Feature = 4 // a tool worker's repeated fetch returns the same calls
	RemoteWaiting   Feature = 4 // forwarded runs that wait for calls
	RunRetention    Feature = 4
	ServerQuestions Feature = 4 // questions that MCP servers ask

	A2A            Feature = 5
	AuditRetention Feature = 5
	BackupTargets  Feature = 5
	CAReplacement  Feature = 5 // of the cluster's own CA, and of a peer's
	Feed           Feature = 5
	Issuers        Feature = 5
	Preconditions  Feature = 5 // If-Match and If-None-Match on changes
	TenantDeletion Feature = 5

	ConsoleSessions   Feature = 6 // tokens of console sessions in the store
	S3Options         Feature = 6 // session tokens, credentials of the node, and encryption
	FileCharsets      Feature = 6 // texts in other encodings than UTF-8 and UTF-16
	CronNicknames     Feature = 6 // such as @daily
	Offers            Feature = 6
	PartnerMemory     Feature = 6 // memory that is separate for each partner
	PeerChecks        Feature = 6
	QualifiedTargets  Feature = 6 // route targets that name both an organisation and a node
	RemoteFiles       Feature = 6 // files for partners and child agents
	RemoteSchemas     Feature = 6 // output schemas of forwarded runs
	RouteRedaction    Feature = 6
	RunLimits         Feature = 6 // limits on a run tree, and budgets of grants
	Subcontracting    Feature = 6 // children and waits across several organisations
	ToolConversations Feature = 6 // agent tools that share history or name an organisation
	Tunnels           Feature = 6
	WithheldJournals  Feature = 6

	BackendOptions      Feature = 7 // extra headers, a private CA, and keys from a command
	ContextReports      Feature = 7 // what a model call left out of its input
	ContextSummaries    Feature = 7
	EditedApprovals     Feature = 7
	ModelParameters     Feature = 7 // an agent's temperature, reasoning effort and date
	ResponsesBackends   Feature = 7
	ReversibleRedaction Feature = 7
	SeparateApprover    Feature = 7
	ToolImages          Feature = 7
	ToolOAuth           Feature = 7
	ToolSessions        Feature = 7 // MCP sessions that last as long as their run

	AgentModels     Feature = 8 // runs that answer a call of a model API, with the client's tools
	BudgetBlocks    Feature = 8
	PackedJournals  Feature = 8 // one key for each append
	StoredResponses Feature = 8

	A2ATools       Feature = 9 // outside agents, called over the Agent2Agent protocol
	Introductions  Feature = 9
	ModelCanaries  Feature = 9
	Reattachment   Feature = 9 // of a peering to a restored cluster
	Receipts       Feature = 9
	RunReplacement Feature = 9 // a new run at the next target when a peer is lost

	Settlement    Feature = 10 // the seller's line is a run's only amount; adjustments and closing statements
	TargetConsent Feature = 10 // redaction, price dates and repeatable for each target of a route

	ManagedObjects Feature = 11 // managed_by
	RunDefinitions Feature = 11 // candidates, pinned runs and replays

	ToolCallers   Feature = 12 // send_caller and bind
	SearchTools   Feature = 12
	OutsideAgents Feature = 12 // their contexts in partners' conversations, and results that go with their run

	FileBucket Feature = 13

	MergedResponses Feature = 14 // several messages in a chunk, whose key has its time

	ApproveAllTools  Feature = 15 // tooling.approve_all
	BuyerFaults      Feature = 15 // a failure is the seller's unless it is marked as the buyer's
	FirstOrigins     Feature = 15 // of brokered runs, and the bind source origin
	FixedSchemas     Feature = 15 // offers whose answers must fit the agent's output_schema
	OwnBackends      Feature = 15 // model backends that belong to tenants
	SharedNamespaces Feature = 15 // an offer names the memory that it shares
	TargetClasses    Feature = 15 // the highest data class that a route's target receives

	BlobKeys           Feature = 16 // a key for each file in the bucket, delayed removal of objects, and markers
	Drills             Feature = 16 // copies of a cluster that reach nothing outside
	IncrementalBackups Feature = 16 // backup targets that store each file once
	RecordedBackups    Feature = 16 // a backup's name is recorded before it is written

	Budgets          Feature = 17 // budgets for a principal, a user or an agent
	IssuerOptions    Feature = 17 // an issuer's mcp and prompt, and a tool's prompt
	RequiredReceipts Feature = 17 // routes that send priced runs only to peers with receipts
	TenantMembers    Feature = 17 // the role tenant_member, and the owners of runs and files
	UnknownEvents    Feature = 17 // an executor's events of unknown types are stored

	Customers   Feature = 18 // offers to tenants of the same cluster, with a ledger for each
	RESTTools   Feature = 18 // the tool kind rest, and token_url in a tool's OAuth settings
	ResumedRuns Feature = 18 // runs that continue after the last completed step of another
	ToolRetries Feature = 18 // a tool's retry_for_ms

	ExtraBodies   Feature = 19 // extra_body in a backend's model settings
	RESTOptions   Feature = 19 // a REST tool's unchecked_body, omit and response_headers, and an operation's arguments
	HoldLimits    Feature = 19 // a route's max_hold_ms
	Backfill      Feature = 19 // the record of which runs the PostgreSQL copy lacks
	Parties       Feature = 19 // budgets for buyers and on concurrent runs, and turns in the queue for workers
	BudgetWaits   Feature = 19 // runs wait for reservations in all budgets, and a budget's lower_cap
	PrivateMemory Feature = 19 // an offer's runs need no scopes for private memory
	RefinedFees   Feature = 19 // a fee depends on released text, and on what a tool has refused
	Pseudonyms    Feature = 19 // suppliers get pseudonyms for a customer and its people

	Erasure           Feature = 19 // a tenant's deletion erases what it has left at its sellers
	Credits           Feature = 19 // adjustments of agreed lines in local ledgers
	FollowedRetention Feature = 19 // an offer's follow_retention

	AutoApprove    Feature = 19 // a tool's rule that approves calls
	Triggers       Feature = 19 // schedules that an event starts
	PersonalLogins Feature = 19 // each principal's own login at an MCP server

	NoClientTools Feature = 20 // a route's no_client_tools
	RestoreValues Feature = 20 // a route's restore_values
	FailedIsCrash Feature = 20 // failed_is_crash in the config of an outside agent
	A2AOAuth      Feature = 20 // oauth in the config of an outside agent
	LostHistory   Feature = 20 // the keys that show whether PostgreSQL has lost deleted runs

	UnanchoredPatterns Feature = 20 // patterns without ^ or $ in a trigger's when, and under not in an approval rule
	ReviewedVectors    Feature = 20 // no member refuses long texts or stores vectors of zeros any more
	ReportDetails      Feature = 20 // a peer's stored report has the health of offers, and omitted lists of agents

	SignedEvents Feature = 20 // a trigger's verify hmac with its header, and verify stripe
	EventRetries Feature = 20 // a trigger's retry_failed, with which an event's key passes to a new run

	KeyIssuers     Feature = 20 // who has issued and rotated a key
	PrincipalIndex Feature = 20 // the index of runs by principal

	SealedTools Feature = 21 // all secrets in a tool's config are sealed

	AdminConsoleLogin Feature = 21 // an issuer's login.admin_console_url

	RememberedTurns Feature = 21 // an executor gives its model its own steps of a partner's earlier turns

	TimeLimits Feature = 21 // a route's adopt_timeout, and the event run.extended

	MovedRuns Feature = 21 // a run leaves a member that can't reach its model or a tool

	BuyerResources Feature = 21 // the resourceId that an outside agent gets for a buyer, and share_memory
	Transcripts    Feature = 21 // stateless and repeat_message in the config of an outside agent

	RouteFailover Feature = 21 // a route's on_failure, slow_after_ms and sticky

	RetryLinks     Feature = 21 // a run names the run that has retried it
	ApproverNames  Feature = 21 // a run keeps the names of those who have resolved its calls
	PurchaseTotals Feature = 21 // the cluster's purchases from peers are summed by day
)

// The keys that a gate reads. Package peer/registry writes them.
const (
	VersionKey = "cluster/version"
	MemberKeys = "cluster/members/"
)

// StoreVersion reads the cluster's store version: the highest that all members supported when it
// was last raised. A store from before versions existed has version 1.
func StoreVersion(r storage.Reader) (int, error) {
	version, _, err := readVersion(r)
	return version, err
}

func readVersion(r storage.Reader) (version int, stored bool, err error) {
	raw, err := r.Get(VersionKey)
	if err != nil || raw == nil {
		return 1, false, err
	}
	if err := json.Unmarshal(raw, &version); err != nil {
		return 1, true, fmt.Errorf("feature: failed to decode the store version (key %s): %w", VersionKey, err)
	}
	return version, true, nil
}

// In reports whether a store of the given version has the feature.
func (f Feature) In(storeVersion int) bool { return storeVersion >= int(f) }

// Require returns nil if the feature may be used. Otherwise it returns fault.UnsupportedCapability,
// and the message names the members to upgrade first, or says how to finalise the upgrade. A store
// with neither a version nor members belongs to no cluster, and has every feature.
func (f Feature) Require(r storage.Reader) error {
	now, stored, err := readVersion(r)
	if err != nil || f.In(now) {
		return err
	}
	members, behind, err := f.membersBehind(r)
	if err != nil || !stored && members == 0 {
		return err
	}
	if len(behind) > 0 {
		return fault.New(fault.UnsupportedCapability,
			"This feature requires store version %d. Upgrade or remove the cluster members that run an older release (%s), "+
				"then run 'agentos cluster finalize'.",
			int(f), fault.Enumerate(behind),
		).With("store_version", now).With("required_store_version", int(f)).With("behind", behind)
	}
	return fault.New(fault.UnsupportedCapability,
		"This feature requires store version %d, but the cluster is at version %d. Run 'agentos cluster finalize' to "+
			"complete the upgrade. The upgrade can't be rolled back afterwards.",
		int(f), now,
	).With("store_version", now).With("required_store_version", int(f))
}

// Enabled reports whether Require would succeed. It is for code that has an older form to fall back on.
func (f Feature) Enabled(r storage.Reader) bool {
	if version, stored, err := readVersion(r); stored || err != nil {
		return err == nil && f.In(version)
	}
	return f.Require(r) == nil
}

// Check is Require for callers outside of a transaction or snapshot.
func (f Feature) Check(ctx context.Context, store storage.Store, read storage.Read) error {
	return store.View(ctx, read, func(s storage.Snapshot) error { return f.Require(s) })
}

// membersBehind counts the members, and returns the ids of those whose binaries lack the feature.
func (f Feature) membersBehind(r storage.Reader) (members int, behind []string, err error) {
	var bad error
	err = r.Scan(storage.Prefix(MemberKeys), func(key string, raw []byte) bool {
		var m struct {
			StackID      string `json:"stack_id"`
			State        string `json:"state"`
			StoreVersion int    `json:"store_version"`
		}
		if err := json.Unmarshal(raw, &m); err != nil {
			bad = fmt.Errorf("feature: failed to decode the store version (key %s): %w", key, err)
		} else if members++; m.State != "removed" && !f.In(m.StoreVersion) {
			behind = append(behind, m.StackID)
		}
		return bad == nil
	})
	return members, behind, cmp.Or(err, bad)
}

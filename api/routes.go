package api

import (
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/api/internal/admin"
	"github.com/nexixai/agentos/api/internal/capabilities"
	"github.com/nexixai/agentos/api/internal/federation"
	"github.com/nexixai/agentos/api/internal/models"
	"github.com/nexixai/agentos/api/internal/peerings"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/api/internal/runs"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/drill"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// resolveBody limits the body of an outcome, in bytes. That of a tool worker may have the images of a whole MCP result.
const resolveBody = 6 << 20

// ingestBody is the maximum body size of events:ingest, in bytes.
const ingestBody = 4 << 20

// pricesBody is the maximum size of a price list, in bytes. The public list has 2 million.
const pricesBody = 8 << 20

const grantPath = "/v1/federation/grants/{organization}/{partner_tenant_id}"

const secretsPath = "/v1/admin/cluster/secrets"

// apiRoutes are all routes of the API, public and admin.
var apiRoutes = []Route{
	open("GET", "/healthz", (*call).healthz),
	open("GET", "/readyz", (*call).readyz),
	open("GET", "/v1/health", health("stack-a")),
	open("GET", "/stack-b/v1/health", health("stack-b")),
	open("GET", "/v1/federation/health", health("federation")),
	open("GET", "/v1/sign-ins", admin.Handler.SignIns),
	open("GET", "/openapi/{name}.yaml", (*call).readPage),
	open("GET", "/docs/", (*call).readPage),

	open("GET", "/.well-known/agent-card.json", runs.Handler.PublicCard),
	open("GET", "/.well-known/oauth-protected-resource/mcp", (*call).mcpMetadata),

	at("GET", "/v1/whoami", "", admin.Handler.WhoAmI).members(ownership.Filtered).viewers(), // any credential will do
	at("POST", "/v1/agents/{agent_id}/runs", tenancy.RunsCreate, runs.Handler.CreateRun).members(ownership.Agent).waits(unlessDryRun),
	at("GET", "/v1/runs", tenancy.RunsRead, runs.Handler.ListRuns).members(ownership.Filtered),
	at("GET", "/v1/runs/{run_id}", tenancy.RunsRead, runs.Handler.GetRun).members(ownership.Run),
	at("GET", "/v1/run-stats", tenancy.RunsRead, runs.Handler.RunStats).viewers(),
	at("GET", "/v1/route-stats", tenancy.RunsRead, peerings.Handler.RouteStats).viewers(),
	at("GET", "/v1/run-trends", tenancy.RunsRead, runs.Handler.RunTrends).viewers(),
	at("GET", "/v1/cluster-activity", tenancy.PlatformAdmin, runs.Handler.ClusterActivity).viewers(),
	at("POST", "/v1/runs/{run_id}:cancel", tenancy.RunsCancel, runs.Handler.CancelRun).members(ownership.Run).waits(unlessDiskFull),
	at("POST", "/v1/runs/{run_id}:replay", tenancy.RunsCreate, runs.Handler.ReplayRun),
	at("POST", "/v1/runs/{run_id}:resume", tenancy.RunsCreate, runs.Handler.ResumeRun).members(ownership.Run),
	at("GET", "/v1/runs/{run_id}/events", tenancy.RunsRead, runs.Handler.RunEvents).members(ownership.Run),
	at("GET", "/v1/runs/{run_id}/receipt", tenancy.RunsRead, peerings.Handler.RunReceipt).customers(),
	at("GET", "/v1/runs/{run_id}/context", tenancy.RunsRead, runs.Handler.RunContext),
	at("POST", "/v1/run-deletions", tenancy.TenantsAdmin, runs.Handler.DeleteRuns),
	at("GET", "/v1/run-deletions", tenancy.TenantsAdmin, runs.Handler.ListDeletions),
	at("DELETE", "/v1/conversations/{conversation_id}", tenancy.RunsCreate, runs.Handler.DeleteConversation).members(ownership.Filtered),
	at("GET", "/v1/calls", tenancy.RunsRead, runs.Handler.ListCalls).members(ownership.Filtered),
	{
		Method: "POST", Template: "/v1/runs/{run_id}/calls/{tool_call_id}:resolve", Scope: tenancy.RunsRead,
		Or: tenancy.ToolsServe, MaxBody: resolveBody, Members: ownership.Run, serve: by(runs.Handler.ResolveCall),
	},

	at("GET", "/v1/agents", tenancy.AgentsRead, runs.Handler.ListAgents).members(ownership.Filtered),
	at("GET", "/v1/agents/{agent_id}", tenancy.AgentsRead, runs.Handler.GetAgent).members(ownership.Agent),
	at("PUT", "/v1/agents/{agent_id}", tenancy.AgentsWrite, put(runs.Handler.Agents)),
	at("POST", "/v1/agents/{agent_id}:plan", tenancy.AgentsWrite, plan(runs.Handler.Agents)),
	at("DELETE", "/v1/agents/{agent_id}", tenancy.AgentsWrite, remove(runs.Handler.Agents)),
	at("GET", "/v1/agents/{agent_id}/revisions", tenancy.AgentsRead, runs.Handler.ListRevisions),
	at("POST", "/v1/agents/{agent_id}:revert", tenancy.AgentsWrite, runs.Handler.RevertAgent),
	at("POST", "/v1/agents/{agent_id}:try", tenancy.AgentsWrite, runs.Handler.TryAgent),
	at("GET", "/v1/tools", tenancy.AgentsRead, list(runs.Handler.Tools)),
	at("GET", "/v1/tools/{tool_id}", tenancy.AgentsRead, get(runs.Handler.Tools)),
	at("PUT", "/v1/tools/{tool_id}", tenancy.ToolsWrite, put(runs.Handler.Tools)),
	at("POST", "/v1/tools/{tool_id}:plan", tenancy.ToolsWrite, plan(runs.Handler.Tools)),
	at("DELETE", "/v1/tools/{tool_id}", tenancy.ToolsWrite, remove(runs.Handler.Tools)),
	at("POST", "/v1/tools/{tool_id}:refresh", tenancy.ToolsWrite, runs.Handler.RefreshTool),
	at("POST", "/v1/tools/{tool_id}:check", tenancy.ToolsWrite, inDrill(drill.Tools, runs.Handler.CheckTool)),
	at("POST", "/v1/tools/{tool_id}:login", tenancy.ToolsWrite, runs.Handler.BeginToolLogin).loginOwners(),
	at("POST", "/v1/tools/{tool_id}:complete-login", tenancy.ToolsWrite, runs.Handler.CompleteToolLogin).loginOwners(),
	at("POST", "/v1/tools/{tool_id}:logout", tenancy.ToolsWrite, runs.Handler.LogOutOfTool).loginOwners(),
	at("GET", "/v1/tools/{tool_id}/logins", tenancy.ToolsWrite, runs.Handler.ListToolLogins),
	at("GET", "/v1/tool-logins", tenancy.ToolsWrite, runs.Handler.ListOwnToolLogins).loginOwners(),
	at("POST", "/v1/tools:fetch", tenancy.ToolsServe, inDrill(drill.Tools, runs.Handler.FetchCalls)),

	open("GET", "/a2a/{tenant_id}/{agent_id}"+request.CardPath, runs.Handler.PublicCardByPath),
	{
		Method: "GET", Template: "/a2a/{agent_id}" + request.CardPath, Scope: tenancy.RunsCreate,
		Members: ownership.Agent, serve: by(runs.Handler.AgentCard), anonymous: by(runs.Handler.AnonymousCard),
	},
	{
		Method: "POST", Template: "/a2a/{agent_id}", Scope: tenancy.RunsCreate, MaxBody: modelBody,
		Members: ownership.Agent, wait: byMessage, serve: by(runs.Handler.CallAgent), endpoint: true,
	},
	open("GET", "/a2a/{tenant_id}/{agent_id}"+request.WholeVerb+request.CardPath, runs.Handler.PublicCardByPath),
	{
		Method: "GET", Template: "/a2a/{agent_id}" + request.WholeVerb + request.CardPath, Scope: tenancy.RunsCreate,
		Members: ownership.Agent, serve: by(runs.Handler.AgentCard), anonymous: by(runs.Handler.AnonymousCard),
	},
	{
		Method: "POST", Template: "/a2a/{agent_id}" + request.WholeVerb, Scope: tenancy.RunsCreate, MaxBody: modelBody,
		Members: ownership.Agent, wait: byMessage, serve: by(runs.Handler.CallAgent), endpoint: true,
	},
	{
		Method: "POST", Template: "/mcp", Scope: tenancy.RunsCreate, Members: ownership.Filtered, wait: byMessage,
		serve: by(runs.Handler.ServeMCP), endpoint: true,
	},

	at("GET", "/v1/schedules", tenancy.RunsCreate, list(runs.Handler.Schedules)),
	at("GET", "/v1/schedules/{schedule_id}", tenancy.RunsCreate, get(runs.Handler.Schedules)),
	at("PUT", "/v1/schedules/{schedule_id}", tenancy.RunsCreate, put(runs.Handler.Schedules)),
	at("POST", "/v1/schedules/{schedule_id}:plan", tenancy.RunsCreate, plan(runs.Handler.Schedules)),
	at("DELETE", "/v1/schedules/{schedule_id}", tenancy.RunsCreate, remove(runs.Handler.Schedules)),
	at("POST", "/v1/schedules/{schedule_id}:pause", tenancy.RunsCreate, runs.Handler.PauseSchedule),
	at("POST", "/v1/schedules/{schedule_id}:resume", tenancy.RunsCreate, runs.Handler.ResumeSchedule),
	at("POST", "/v1/schedules/{schedule_id}:trigger", tenancy.RunsCreate, runs.Handler.TriggerSchedule),
	open("POST", "/hooks/{tenant_id}/{schedule_id}", runs.Handler.DeliverEvent), // the trigger verifies the sender

	{
		Method: "POST", Template: "/v1/files", Scope: tenancy.RunsCreate, MaxBody: file.MaxBytes,
		Members: ownership.Filtered, serve: by(runs.Handler.CreateFile),
	},
	at("GET", "/v1/files", tenancy.RunsRead, runs.Handler.ListFiles).members(ownership.Filtered),
	at("GET", "/v1/files/{file_id}", tenancy.RunsRead, runs.Handler.GetFile).members(ownership.File),
	at("GET", "/v1/files/{file_id}/content", tenancy.RunsRead, runs.Handler.FileContent).members(ownership.File),
	at("DELETE", "/v1/files/{file_id}", tenancy.RunsCreate, runs.Handler.DeleteFile).members(ownership.File),

	at("GET", "/v1/webhooks", tenancy.TenantsAdmin, list(runs.Handler.Webhooks)),
	at("GET", "/v1/webhooks/{webhook_id}", tenancy.TenantsAdmin, get(runs.Handler.Webhooks)),
	at("PUT", "/v1/webhooks/{webhook_id}", tenancy.TenantsAdmin, put(runs.Handler.Webhooks)),
	at("POST", "/v1/webhooks/{webhook_id}:plan", tenancy.TenantsAdmin, plan(runs.Handler.Webhooks)),
	at("DELETE", "/v1/webhooks/{webhook_id}", tenancy.TenantsAdmin, remove(runs.Handler.Webhooks)),
	at("POST", "/v1/webhooks/{webhook_id}:pause", tenancy.TenantsAdmin, runs.Handler.PauseWebhook),
	at("POST", "/v1/webhooks/{webhook_id}:resume", tenancy.TenantsAdmin, runs.Handler.ResumeWebhook),
	at("GET", "/v1/webhooks/{webhook_id}/deliveries", tenancy.TenantsAdmin, runs.Handler.ListDeliveries),
	at("POST", "/v1/webhooks/{webhook_id}/deliveries/{delivery_id}:redeliver", tenancy.TenantsAdmin, runs.Handler.Redeliver),

	at("GET", "/v1/memory/{ns}", tenancy.MemoryRead, runs.Handler.ListMemory),
	at("GET", "/v1/memory/{ns}:status", tenancy.MemoryRead, runs.Handler.GetMemoryStatus),
	at("GET", "/v1/memory/{ns}/{key}", tenancy.MemoryRead, runs.Handler.GetMemory),
	at("PUT", "/v1/memory/{ns}/{key}", tenancy.MemoryWrite, runs.Handler.PutMemory),
	at("DELETE", "/v1/memory/{ns}/{key}", tenancy.MemoryWrite, runs.Handler.DeleteMemory),
	at("POST", "/v1/memory/{ns}:batch", tenancy.MemoryWrite, runs.Handler.BatchMemory).waits(unlessDiskFull),
	at("POST", "/v1/memory/{ns}:search", tenancy.MemoryRead, runs.Handler.SearchMemory).waits(ifPossible),

	invoke("/v1/chat/completions", true, models.Handler.ChatCompletions).members(ownership.Filtered),
	invoke(request.ResponsesPath, true, models.Handler.CreateResponse).members(ownership.Filtered),
	{
		Method: "GET", Template: "/v1/responses/{response_id}", Scope: tenancy.ModelsInvoke, OpenAI: true,
		Members: ownership.Response, serve: by(models.Handler.GetResponse),
	},
	{
		Method: "DELETE", Template: "/v1/responses/{response_id}", Scope: tenancy.ModelsInvoke, OpenAI: true,
		Members: ownership.Response, serve: by(models.Handler.DeleteResponse),
	},
	invoke("/v1/embeddings", true, models.Handler.Embeddings).members(ownership.Filtered),
	{
		Method: "GET", Template: "/v1/models", Scope: tenancy.ModelsList, OpenAI: true, Members: ownership.Filtered,
		serve: by(models.Handler.ListModels),
	},
	{
		Method: "GET", Template: "/v1/models/{model_id}", Scope: tenancy.ModelsList, OpenAI: true,
		Members: ownership.Filtered, serve: by(models.Handler.GetModel),
	},
	invoke("/v1/messages", true, models.Handler.CreateMessage).members(ownership.Filtered),
	invoke("/v1/messages/count_tokens", true, models.Handler.CountTokens).members(ownership.Filtered).waits(never),
	invoke("/v1/models:invoke", false, models.Handler.InvokeModel).members(ownership.Filtered),
	invoke("/v1/models:explain", false, models.Handler.ExplainModel).waits(never),
	at("POST", "/v1/policy/check", tenancy.PolicyCheck, models.Handler.CheckPolicy).waits(ifPossible),
	at("POST", "/v1/policy:check", tenancy.PolicyCheck, models.Handler.CheckPolicy).waits(ifPossible),
	at("GET", "/v1/policy/rulesets", tenancy.TenantsAdmin, list(models.Handler.Rulesets)),
	at("GET", "/v1/policy/rulesets/{policy_id}", tenancy.TenantsAdmin, get(models.Handler.Rulesets)),
	at("PUT", "/v1/policy/rulesets/{policy_id}", tenancy.TenantsAdmin, put(models.Handler.Rulesets)),
	at("POST", "/v1/policy/rulesets/{policy_id}:plan", tenancy.TenantsAdmin, plan(models.Handler.Rulesets)),
	at("DELETE", "/v1/policy/rulesets/{policy_id}", tenancy.TenantsAdmin, remove(models.Handler.Rulesets)),
	at("GET", "/v1/usage", tenancy.TenantsAdmin, models.Handler.GetUsage).buyers().viewers(),
	at("GET", "/v1/usage/budgets", tenancy.TenantsAdmin, models.Handler.ListBudgetCounters).viewers(),
	at("GET", "/v1/budgets", tenancy.TenantsAdmin, list(models.Handler.Budgets)).viewers(),
	at("GET", "/v1/budgets/{budget_id}", tenancy.TenantsAdmin, get(models.Handler.Budgets)).viewers(),
	at("PUT", "/v1/budgets/{budget_id}", tenancy.TenantsAdmin, put(models.Handler.Budgets)),
	at("DELETE", "/v1/budgets/{budget_id}", tenancy.TenantsAdmin, remove(models.Handler.Budgets)),

	at("GET", "/v1/peer/info", tenancy.PeersRead, capabilities.Handler.PeerInfo).viewers(),
	at("GET", "/v1/federation/peer", tenancy.PeersRead, capabilities.Handler.PeerInfo).viewers(),
	at("GET", "/v1/peer/capabilities", tenancy.PeersRead, capabilities.Handler.PeerCapabilities).viewers(),
	at("GET", "/v1/federation/peer/capabilities", tenancy.PeersRead, capabilities.Handler.PeerCapabilities).viewers(),

	at("POST", "/v1/federation/runs:forward", tenancy.RunsForward, runs.Handler.ForwardRun),
	{
		Method: "POST", Template: "/v1/federation/events:ingest", Scope: tenancy.EventsIngest, MaxBody: ingestBody,
		serve: by(federation.Handler.IngestEvents),
	},
	at("GET", "/v1/federation/runs/{run_id}", tenancy.RunsRead, runs.Handler.GetRun),
	at("GET", "/v1/federation/runs/{run_id}/events", tenancy.EventsRead, runs.Handler.RunEvents),
	at("POST", "/v1/federation/runs/{run_id}:cancel", tenancy.RunsCancel, runs.Handler.CancelRun).waits(unlessDiskFull),

	at("GET", "/v1/federation/peers", tenancy.PeersRead, peerings.Handler.ListPeers).viewers(),
	at("GET", "/v1/federation/peers/{stack_id}", tenancy.PeersRead, peerings.Handler.GetPeer).viewers(),
	at("POST", "/v1/federation/peers/{stack_id}:ping", tenancy.PeersRead, peerings.Handler.PingPeer).waits(never).viewers(),
	at("GET", "/v1/federation/peers/{organization}/{stack_id}", tenancy.PeersRead, peerings.Handler.GetPeer).viewers(),
	at("POST", "/v1/federation/peers/{organization}/{stack_id}:ping", tenancy.PeersRead, peerings.Handler.PingPeer).waits(never).viewers(),

	at("POST", "/v1/federation/peerings", tenancy.PlatformAdmin, inDrill(drill.Partners, peerings.Handler.CreatePeering)),
	at("GET", "/v1/federation/peerings", tenancy.PlatformAdmin, peerings.Handler.ListPeerings).viewers(),
	at("GET", "/v1/federation/peerings/{peering_id}", tenancy.PlatformAdmin, peerings.Handler.GetPeering).viewers(),
	at("DELETE", "/v1/federation/peerings/{peering_id}", tenancy.PlatformAdmin, peerings.SetPeering(registry.PeeringRevoked)),
	at("POST", "/v1/federation/peerings/{peering_id}:suspend", tenancy.PlatformAdmin, peerings.SetPeering(registry.PeeringSuspended)).
		waits(unlessDiskFull),
	at("POST", "/v1/federation/peerings/{peering_id}:resume", tenancy.PlatformAdmin, peerings.SetPeering(registry.PeeringActive)),
	at("POST", "/v1/federation/peerings/{peering_id}:reattach", tenancy.PlatformAdmin, peerings.Handler.ReattachPeering),
	at("POST", "/v1/federation/peerings/{peering_id}:check", tenancy.PlatformAdmin, inDrill(drill.Partners, peerings.Handler.CheckPeering)).
		waits(ifPossible).viewers(),
	at("PUT", "/v1/federation/peerings/{peering_id}/exports", tenancy.PlatformAdmin, peerings.Handler.PutExports),
	at("PUT", "/v1/federation/peerings/{peering_id}/addresses", tenancy.PlatformAdmin, peerings.Handler.PutAddresses),
	at("PUT", "/v1/federation/peerings/{peering_id}/ca", tenancy.PlatformAdmin, peerings.Handler.PutPeeringCA),
	at("GET", "/v1/federation/peerings/{peering_id}/statements", tenancy.PlatformAdmin, peerings.Handler.ListStatements).buyers().viewers(),
	at("GET", "/v1/federation/peerings/{peering_id}/pages", tenancy.PlatformAdmin, peerings.Handler.ListLedgerPages).buyers().viewers(),
	at("PUT", "/v1/federation/peerings/{peering_id}/adjustments", tenancy.PlatformAdmin, peerings.Handler.ProposeAdjustment),
	at("GET", "/v1/federation/statements", tenancy.PlatformAdmin, peerings.Handler.ListStatements).viewers(),
	at("GET", "/v1/federation/receipts", tenancy.TenantsAdmin, peerings.Handler.ListReceipts).buyers().viewers(),
	at("POST", "/v1/federation/peerings/{peering_id}:introduce", tenancy.PlatformAdmin, peerings.Handler.Introduce),
	at("POST", "/v1/federation/peering-requests", tenancy.PlatformAdmin, peerings.Handler.RequestPeering),
	at("POST", "/v1/federation/peering-requests/{organization}:accept", tenancy.PlatformAdmin, peerings.Handler.AcceptRequest),
	at("DELETE", "/v1/federation/peering-requests/{organization}", tenancy.PlatformAdmin, peerings.Handler.DeclineRequest),

	at("POST", "/v1/federation/offers", tenancy.PlatformAdmin, peerings.Handler.AddOffer),
	at("GET", "/v1/federation/offers", tenancy.TenantsAdmin, peerings.Handler.ListOffers).viewers(),
	at("GET", "/v1/federation/offers/{offer_id}", tenancy.TenantsAdmin, peerings.Handler.GetOffer).viewers(),
	at("DELETE", "/v1/federation/offers/{offer_id}", tenancy.PlatformAdmin, peerings.Handler.RemoveOffer),
	at("GET", "/v1/federation/grants", tenancy.TenantsAdmin, peerings.Handler.ListGrants).sellers().viewers(),
	at("GET", grantPath, tenancy.TenantsAdmin, peerings.Handler.GetGrant).sellers().viewers(),
	at("PUT", grantPath, tenancy.GrantsWrite, peerings.Handler.PutGrant),
	at("POST", grantPath+":plan", tenancy.TenantsAdmin, peerings.Handler.PlanGrant).sellers(),
	at("DELETE", grantPath, tenancy.GrantsWrite, peerings.Handler.DeleteGrant),
	at("GET", "/v1/federation/catalog", tenancy.AgentsRead, peerings.Handler.ListCatalog).customers().viewers(),
	at("GET", "/v1/federation/catalog/{organization}/{agent_id}", tenancy.AgentsRead, peerings.Handler.GetCatalogEntry).
		customers().viewers(),
	at("POST", "/v1/federation/catalog/{organization}/{agent_id}:use", tenancy.TenantsAdmin, peerings.Handler.UseOffer).buyers(),

	at("GET", "/v1/federation/routes", tenancy.TenantsAdmin, peerings.Handler.ListRoutes).viewers(),
	at("GET", "/v1/federation/routes/{route_id}", tenancy.TenantsAdmin, get(peerings.Handler.Routes)).viewers(),
	at("PUT", "/v1/federation/routes/{route_id}", tenancy.TenantsAdmin, put(peerings.Handler.Routes)),
	at("POST", "/v1/federation/routes/{route_id}:plan", tenancy.TenantsAdmin, plan(peerings.Handler.Routes)),
	at("DELETE", "/v1/federation/routes/{route_id}", tenancy.TenantsAdmin, remove(peerings.Handler.Routes)),
	at("POST", "/v1/federation/routes:explain", tenancy.TenantsAdmin, peerings.Handler.ExplainRoute).waits(never).viewers(),

	platform("POST", "/v1/admin/tenants", admin.Handler.CreateTenant),
	platform("GET", "/v1/admin/tenants", admin.Handler.ListTenants).viewers(),
	tenantAdmin("GET", "/v1/admin/tenants/{id}", admin.Handler.GetTenant).viewers(),
	tenantAdmin("PATCH", "/v1/admin/tenants/{id}", admin.Handler.UpdateTenant),
	tenantAdmin("DELETE", "/v1/admin/tenants/{id}", admin.Handler.DeleteTenant),
	tenantAdmin("GET", "/v1/admin/tenants/{id}/export", admin.Handler.ExportTenant).waits(always),
	platform("GET", "/v1/admin/tenant-deletions", admin.Handler.ListTenantDeletions).viewers(),
	tenantAdmin("POST", "/v1/admin/tenants/{id}:enable", admin.SetTenantStatus(tenancy.Active)),
	tenantAdmin("POST", "/v1/admin/tenants/{id}:disable", admin.SetTenantStatus(tenancy.Disabled)).waits(unlessDiskFull),
	tenantAdmin("GET", "/v1/admin/tenants/{id}/quotas", admin.Handler.GetQuotas).viewers(),
	tenantAdmin("PUT", "/v1/admin/tenants/{id}/quotas", admin.Handler.PutQuotas),
	tenantAdmin("POST", "/v1/admin/tenants/{id}/keys", admin.Handler.IssueKey),
	tenantAdmin("GET", "/v1/admin/tenants/{id}/keys", admin.Handler.ListKeys).viewers(),
	tenantAdmin("POST", "/v1/admin/tenants/{id}/keys/{key_id}:rotate", admin.Handler.RotateKey),
	tenantAdmin("DELETE", "/v1/admin/tenants/{id}/keys/{key_id}", admin.Handler.RevokeKey),
	platform("GET", "/v1/admin/issuers", admin.Handler.ListIssuers).viewers(),
	platform("POST", "/v1/admin/issuers:explain", admin.Handler.ExplainToken).waits(never),
	platform("GET", "/v1/admin/issuers/{issuer_id}", get(admin.Handler.Issuers)).viewers(),
	platform("PUT", "/v1/admin/issuers/{issuer_id}", put(admin.Handler.Issuers)),
	platform("DELETE", "/v1/admin/issuers/{issuer_id}", remove(admin.Handler.Issuers)),
	tenantAdmin("GET", "/v1/admin/audit", admin.Handler.ListAudit).viewers(),
	tenantAdmin("GET", "/v1/admin/audit/retention", admin.Handler.GetAuditRetention).viewers(),
	platform("PUT", "/v1/admin/audit/retention", admin.Handler.PutAuditRetention),
	platform("POST", "/v1/admin/backup", admin.Handler.StreamBackup),
	platform("GET", "/v1/admin/backup-targets", admin.Handler.ListBackupTargets).viewers(),
	platform("GET", "/v1/admin/backup-targets/{name}", admin.Handler.GetBackupTarget).viewers(),
	platform("PUT", "/v1/admin/backup-targets/{name}", inDrill(drill.Backups, admin.Handler.PutBackupTarget)),
	platform("DELETE", "/v1/admin/backup-targets/{name}", admin.Handler.DeleteBackupTarget),
	platform("POST", "/v1/admin/backup-targets/{name}:run", inDrill(drill.Backups, admin.Handler.RunBackupTarget)),
	platform("GET", "/v1/admin/file-bucket", admin.Handler.GetFileBucket).viewers(),
	platform("PUT", "/v1/admin/file-bucket", admin.Handler.PutFileBucket),
	platform("DELETE", "/v1/admin/file-bucket", admin.Handler.DeleteFileBucket),
	platform("POST", "/v1/admin/file-bucket:move", admin.Handler.MoveFiles),
	platform("POST", "/v1/admin/file-bucket:prune", admin.Handler.PruneFileBucket),
	platform("POST", "/v1/admin/postgres-copy:retry", admin.Handler.RetryPostgresCopy),
	platform("POST", "/v1/admin/postgres-copy:release", admin.Handler.ReleasePostgresCopy),
	platform("GET", "/v1/admin/cluster", admin.Handler.GetCluster).viewers(),
	platform("POST", "/v1/admin/cluster:transfer-leader", admin.Handler.TransferLeader).waits(unlessBlocked),
	platform("POST", "/v1/admin/cluster:rotate-gossip-key", admin.Handler.RotateGossip),
	platform("POST", "/v1/admin/cluster:rotate-ca", admin.Handler.RotateCA),
	platform("POST", "/v1/admin/cluster:retire-ca", admin.Handler.RetireCA),
	platform("POST", "/v1/admin/cluster:finalize", admin.Handler.FinalizeUpgrade),
	platform("POST", "/v1/admin/cluster/members/{stack_id}:drain", admin.SetMember(registry.Draining)).waits(unlessBlocked),
	platform("POST", "/v1/admin/cluster/members/{stack_id}:undrain", admin.SetMember(registry.Active)),
	platform("DELETE", "/v1/admin/cluster/members/{stack_id}", admin.SetMember(registry.Removed)).waits(unlessBlocked),
	platform("GET", secretsPath, admin.Handler.ListSecrets).viewers(),
	platform("POST", "/v1/admin/cluster/join-tokens", admin.Handler.CreateJoinToken),
	platform("POST", "/v1/admin/cluster/join-secrets", admin.Handler.CreateJoinSecret),
	platform("GET", "/v1/admin/cluster/join-secrets", admin.Handler.ListJoinSecrets).viewers(),
	platform("DELETE", "/v1/admin/cluster/join-secrets/{secret_id}", admin.Handler.RevokeJoinSecret),
	tenantAdmin("GET", "/v1/admin/backends", models.Handler.ListBackends).viewers(),
	platform("GET", "/v1/admin/backends/{name}", models.Handler.GetBackend).viewers(),
	platform("PUT", "/v1/admin/backends/{name}", inDrill(drill.Models, models.Handler.PutBackend)),
	platform("DELETE", "/v1/admin/backends/{name}", models.Handler.DeleteBackend),
	platform("POST", "/v1/admin/backends/{name}:test", models.Handler.TestBackend),
	platform("GET", "/v1/admin/tiers", models.Handler.ListTiers).viewers(),
	platform("PUT", "/v1/admin/tiers/{tier}", models.Handler.PutTier),
	platform("DELETE", "/v1/admin/tiers/{tier}", models.Handler.DeleteTier),
	tenantAdmin("GET", "/v1/admin/prices", models.Handler.GetPrices).viewers(),
	{
		Method: "PUT", Template: "/v1/admin/prices", Scope: tenancy.PlatformAdmin, Admin: true, MaxBody: pricesBody,
		serve: by(models.Handler.PutPrices),
	},
}

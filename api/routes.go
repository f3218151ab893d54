package api

import (
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/drill"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// open returns a route that needs no credential.
func open(method, path string, serve func(*call) error) Route {
	return Route{Method: method, Template: path, Open: true, serve: serve}
}

// at returns a route for callers with a scope.
func at(method, path string, scope tenancy.Scope, serve func(*call) error) Route {
	return Route{Method: method, Template: path, Scope: scope, serve: serve}
}

// tenantAdmin returns a route for the administrators of tenants.
func tenantAdmin(method, path string, serve func(*call) error) Route {
	return Route{Method: method, Template: path, Scope: tenancy.TenantsAdmin, Admin: true, serve: serve}
}

// platform returns a route for platform administrators.
func platform(method, path string, serve func(*call) error) Route {
	return Route{Method: method, Template: path, Scope: tenancy.PlatformAdmin, Admin: true, serve: serve}
}

// invoke returns a route that calls models, whose requests may be large.
func invoke(path string, openAI bool, serve func(*call) error) Route {
	return Route{Method: "POST", Template: path, Scope: tenancy.ModelsInvoke, MaxBody: modelBody, OpenAI: openAI, serve: serve}
}

// inDrill returns a handler that a drill serves only with a permission.
func inDrill(permission string, serve func(*call) error) func(*call) error {
	return func(c *call) error {
		if err := c.s.o.Drill.Check(permission); err != nil {
			return err
		}
		return serve(c)
	}
}

// forOperators reports whether the admin listener serves the route.
func (r Route) forOperators() bool {
	return r.Admin || r.Viewers || r.Scope == "" || r.Scope == tenancy.PlatformAdmin
}

// apiRoutes are all routes of the API, public and admin.
var apiRoutes = []Route{
	open("GET", "/healthz", (*call).healthz),
	open("GET", "/readyz", (*call).readyz),
	open("GET", "/v1/health", health("stack-a")),
	open("GET", "/stack-b/v1/health", health("stack-b")),
	open("GET", "/v1/federation/health", health("federation")),
	open("GET", "/v1/sign-ins", (*call).signIns),
	open("GET", "/openapi/{name}.yaml", (*call).readPage),
	open("GET", "/docs/", (*call).readPage),

	open("GET", "/.well-known/agent-card.json", (*call).publicCard),
	open("GET", "/.well-known/oauth-protected-resource/mcp", (*call).mcpMetadata),

	at("GET", "/v1/whoami", "", (*call).whoAmI).members(ownership.Filtered).viewers(), // any credential will do
	at("POST", "/v1/agents/{agent_id}/runs", tenancy.RunsCreate, (*call).createRun).members(ownership.Agent).waits(unlessDryRun),
	at("GET", "/v1/runs", tenancy.RunsRead, (*call).listRuns).members(ownership.Filtered),
	at("GET", "/v1/runs/{run_id}", tenancy.RunsRead, (*call).getRun).members(ownership.Run),
	at("GET", "/v1/run-stats", tenancy.RunsRead, (*call).runStats).viewers(),
	at("GET", "/v1/route-stats", tenancy.RunsRead, (*call).routeStats).viewers(),
	at("GET", "/v1/run-trends", tenancy.RunsRead, (*call).runTrends).viewers(),
	at("GET", "/v1/cluster-activity", tenancy.PlatformAdmin, (*call).clusterActivity).viewers(),
	at("POST", "/v1/runs/{run_id}:cancel", tenancy.RunsCancel, (*call).cancelRun).members(ownership.Run).waits(unlessDiskFull),
	at("POST", "/v1/runs/{run_id}:replay", tenancy.RunsCreate, (*call).replayRun),
	at("POST", "/v1/runs/{run_id}:resume", tenancy.RunsCreate, (*call).resumeRun).members(ownership.Run),
	at("GET", "/v1/runs/{run_id}/events", tenancy.RunsRead, (*call).runEvents).members(ownership.Run),
	at("GET", "/v1/runs/{run_id}/receipt", tenancy.RunsRead, (*call).runReceipt).customers(),
	at("GET", "/v1/runs/{run_id}/context", tenancy.RunsRead, (*call).runContext),
	at("DELETE", "/v1/conversations/{conversation_id}", tenancy.RunsCreate, (*call).deleteConversation).members(ownership.Filtered),
	at("GET", "/v1/calls", tenancy.RunsRead, (*call).listCalls).members(ownership.Filtered),
	{Method: "POST", Template: "/v1/runs/{run_id}/calls/{tool_call_id}:resolve", Scope: tenancy.RunsRead, Or: tenancy.ToolsServe, MaxBody: resolveBody, Members: ownership.Run, serve: (*call).resolveCall},

	at("GET", "/v1/agents", tenancy.AgentsRead, (*call).listAgents).members(ownership.Filtered),
	at("GET", "/v1/agents/{agent_id}", tenancy.AgentsRead, (*call).getAgent).members(ownership.Agent),
	at("PUT", "/v1/agents/{agent_id}", tenancy.AgentsWrite, put((*call).agents)),
	at("POST", "/v1/agents/{agent_id}:plan", tenancy.AgentsWrite, plan((*call).agents)),
	at("DELETE", "/v1/agents/{agent_id}", tenancy.AgentsWrite, remove((*call).agents)),
	at("GET", "/v1/agents/{agent_id}/revisions", tenancy.AgentsRead, (*call).listRevisions),
	at("POST", "/v1/agents/{agent_id}:revert", tenancy.AgentsWrite, (*call).revertAgent),
	at("POST", "/v1/agents/{agent_id}:try", tenancy.AgentsWrite, (*call).tryAgent),
	at("GET", "/v1/tools", tenancy.AgentsRead, list((*call).tools)),
	at("GET", "/v1/tools/{tool_id}", tenancy.AgentsRead, get((*call).tools)),
	at("PUT", "/v1/tools/{tool_id}", tenancy.ToolsWrite, put((*call).tools)),
	at("POST", "/v1/tools/{tool_id}:plan", tenancy.ToolsWrite, plan((*call).tools)),
	at("DELETE", "/v1/tools/{tool_id}", tenancy.ToolsWrite, remove((*call).tools)),
	at("POST", "/v1/tools/{tool_id}:refresh", tenancy.ToolsWrite, (*call).refreshTool),
	at("POST", "/v1/tools/{tool_id}:check", tenancy.ToolsWrite, inDrill(drill.Tools, (*call).checkTool)),
	at("POST", "/v1/tools/{tool_id}:login", tenancy.ToolsWrite, (*call).beginToolLogin).loginOwners(),
	at("POST", "/v1/tools/{tool_id}:complete-login", tenancy.ToolsWrite, (*call).completeToolLogin).loginOwners(),
	at("POST", "/v1/tools/{tool_id}:logout", tenancy.ToolsWrite, (*call).logOutOfTool).loginOwners(),
	at("GET", "/v1/tools/{tool_id}/logins", tenancy.ToolsWrite, (*call).listToolLogins),
	at("GET", "/v1/tool-logins", tenancy.ToolsWrite, (*call).listOwnToolLogins).loginOwners(),
	at("POST", "/v1/tools:fetch", tenancy.ToolsServe, inDrill(drill.Tools, (*call).fetchCalls)),

	open("GET", "/a2a/{tenant_id}/{agent_id}"+cardPath, (*call).publicCardByPath),
	{Method: "GET", Template: "/a2a/{agent_id}" + cardPath, Scope: tenancy.RunsCreate, Members: ownership.Agent, serve: (*call).agentCard, anonymous: (*call).anonymousCard},
	{Method: "POST", Template: "/a2a/{agent_id}", Scope: tenancy.RunsCreate, MaxBody: modelBody, Members: ownership.Agent, wait: byMessage, serve: (*call).callAgent, endpoint: true},
	open("GET", "/a2a/{tenant_id}/{agent_id}"+wholeVerb+cardPath, (*call).publicCardByPath),
	{
		Method: "GET", Template: "/a2a/{agent_id}" + wholeVerb + cardPath, Scope: tenancy.RunsCreate,
		Members: ownership.Agent, serve: (*call).agentCard, anonymous: (*call).anonymousCard,
	},
	{
		Method: "POST", Template: "/a2a/{agent_id}" + wholeVerb, Scope: tenancy.RunsCreate, MaxBody: modelBody,
		Members: ownership.Agent, wait: byMessage, serve: (*call).callAgent, endpoint: true,
	},
	{Method: "POST", Template: "/mcp", Scope: tenancy.RunsCreate, Members: ownership.Filtered, wait: byMessage, serve: (*call).serveMCP, endpoint: true},

	at("GET", "/v1/schedules", tenancy.RunsCreate, list((*call).schedules)),
	at("GET", "/v1/schedules/{schedule_id}", tenancy.RunsCreate, get((*call).schedules)),
	at("PUT", "/v1/schedules/{schedule_id}", tenancy.RunsCreate, put((*call).schedules)),
	at("POST", "/v1/schedules/{schedule_id}:plan", tenancy.RunsCreate, plan((*call).schedules)),
	at("DELETE", "/v1/schedules/{schedule_id}", tenancy.RunsCreate, remove((*call).schedules)),
	at("POST", "/v1/schedules/{schedule_id}:pause", tenancy.RunsCreate, (*call).pauseSchedule),
	at("POST", "/v1/schedules/{schedule_id}:resume", tenancy.RunsCreate, (*call).resumeSchedule),
	at("POST", "/v1/schedules/{schedule_id}:trigger", tenancy.RunsCreate, (*call).triggerSchedule),
	open("POST", "/hooks/{tenant_id}/{schedule_id}", (*call).deliverEvent), // the trigger verifies the sender

	{Method: "POST", Template: "/v1/files", Scope: tenancy.RunsCreate, MaxBody: file.MaxBytes, Members: ownership.Filtered, serve: (*call).createFile},
	at("GET", "/v1/files", tenancy.RunsRead, (*call).listFiles).members(ownership.Filtered),
	at("GET", "/v1/files/{file_id}", tenancy.RunsRead, (*call).getFile).members(ownership.File),
	at("GET", "/v1/files/{file_id}/content", tenancy.RunsRead, (*call).fileContent).members(ownership.File),
	at("DELETE", "/v1/files/{file_id}", tenancy.RunsCreate, (*call).deleteFile).members(ownership.File),

	at("GET", "/v1/webhooks", tenancy.TenantsAdmin, list((*call).webhooks)),
	at("GET", "/v1/webhooks/{webhook_id}", tenancy.TenantsAdmin, get((*call).webhooks)),
	at("PUT", "/v1/webhooks/{webhook_id}", tenancy.TenantsAdmin, put((*call).webhooks)),
	at("POST", "/v1/webhooks/{webhook_id}:plan", tenancy.TenantsAdmin, plan((*call).webhooks)),
	at("DELETE", "/v1/webhooks/{webhook_id}", tenancy.TenantsAdmin, remove((*call).webhooks)),
	at("GET", "/v1/webhooks/{webhook_id}/deliveries", tenancy.TenantsAdmin, (*call).listDeliveries),
	at("POST", "/v1/webhooks/{webhook_id}/deliveries/{delivery_id}:redeliver", tenancy.TenantsAdmin, (*call).redeliver),

	at("GET", "/v1/memory/{ns}", tenancy.MemoryRead, (*call).listMemory),
	at("GET", "/v1/memory/{ns}:status", tenancy.MemoryRead, (*call).getMemoryStatus),
	at("GET", "/v1/memory/{ns}/{key}", tenancy.MemoryRead, (*call).getMemory),
	at("PUT", "/v1/memory/{ns}/{key}", tenancy.MemoryWrite, (*call).putMemory),
	at("DELETE", "/v1/memory/{ns}/{key}", tenancy.MemoryWrite, (*call).deleteMemory),
	at("POST", "/v1/memory/{ns}:batch", tenancy.MemoryWrite, (*call).batchMemory).waits(unlessDiskFull),
	at("POST", "/v1/memory/{ns}:search", tenancy.MemoryRead, (*call).searchMemory).waits(ifPossible),

	invoke("/v1/chat/completions", true, (*call).chatCompletions).members(ownership.Filtered),
	invoke(responsesPath, true, (*call).createResponse).members(ownership.Filtered),
	{Method: "GET", Template: "/v1/responses/{response_id}", Scope: tenancy.ModelsInvoke, OpenAI: true, Members: ownership.Response, serve: (*call).getResponse},
	{Method: "DELETE", Template: "/v1/responses/{response_id}", Scope: tenancy.ModelsInvoke, OpenAI: true, Members: ownership.Response, serve: (*call).deleteResponse},
	invoke("/v1/embeddings", true, (*call).embeddings).members(ownership.Filtered),
	{Method: "GET", Template: "/v1/models", Scope: tenancy.ModelsList, OpenAI: true, Members: ownership.Filtered, serve: (*call).listModels},
	{Method: "GET", Template: "/v1/models/{model_id}", Scope: tenancy.ModelsList, OpenAI: true, Members: ownership.Filtered, serve: (*call).getModel},
	invoke("/v1/messages", true, (*call).createMessage).members(ownership.Filtered),
	invoke("/v1/messages/count_tokens", true, (*call).countTokens).members(ownership.Filtered).waits(never),
	invoke("/v1/models:invoke", false, (*call).invokeModel).members(ownership.Filtered),
	invoke("/v1/models:explain", false, (*call).explainModel).waits(never),
	at("POST", "/v1/policy/check", tenancy.PolicyCheck, (*call).checkPolicy).waits(ifPossible),
	at("POST", "/v1/policy:check", tenancy.PolicyCheck, (*call).checkPolicy).waits(ifPossible),
	at("GET", "/v1/policy/rulesets", tenancy.TenantsAdmin, list((*call).rulesets)),
	at("GET", "/v1/policy/rulesets/{policy_id}", tenancy.TenantsAdmin, get((*call).rulesets)),
	at("PUT", "/v1/policy/rulesets/{policy_id}", tenancy.TenantsAdmin, put((*call).rulesets)),
	at("POST", "/v1/policy/rulesets/{policy_id}:plan", tenancy.TenantsAdmin, plan((*call).rulesets)),
	at("DELETE", "/v1/policy/rulesets/{policy_id}", tenancy.TenantsAdmin, remove((*call).rulesets)),
	at("GET", "/v1/usage", tenancy.TenantsAdmin, (*call).getUsage).buyers().viewers(),
	at("GET", "/v1/usage/budgets", tenancy.TenantsAdmin, (*call).listBudgetCounters).viewers(),
	at("GET", "/v1/budgets", tenancy.TenantsAdmin, list((*call).budgets)).viewers(),
	at("GET", "/v1/budgets/{budget_id}", tenancy.TenantsAdmin, get((*call).budgets)).viewers(),
	at("PUT", "/v1/budgets/{budget_id}", tenancy.TenantsAdmin, put((*call).budgets)),
	at("DELETE", "/v1/budgets/{budget_id}", tenancy.TenantsAdmin, remove((*call).budgets)),

	at("GET", "/v1/peer/info", tenancy.PeersRead, (*call).peerInfo).viewers(),
	at("GET", "/v1/federation/peer", tenancy.PeersRead, (*call).peerInfo).viewers(),
	at("GET", "/v1/peer/capabilities", tenancy.PeersRead, (*call).peerCapabilities).viewers(),
	at("GET", "/v1/federation/peer/capabilities", tenancy.PeersRead, (*call).peerCapabilities).viewers(),

	at("POST", "/v1/federation/runs:forward", tenancy.RunsForward, (*call).forwardRun),
	{Method: "POST", Template: "/v1/federation/events:ingest", Scope: tenancy.EventsIngest, MaxBody: ingestBody, serve: (*call).ingestEvents},
	at("GET", "/v1/federation/runs/{run_id}", tenancy.RunsRead, (*call).getRun),
	at("GET", "/v1/federation/runs/{run_id}/events", tenancy.EventsRead, (*call).runEvents),
	at("POST", "/v1/federation/runs/{run_id}:cancel", tenancy.RunsCancel, (*call).cancelRun).waits(unlessDiskFull),

	at("GET", "/v1/federation/peers", tenancy.PeersRead, (*call).listPeers).viewers(),
	at("GET", "/v1/federation/peers/{stack_id}", tenancy.PeersRead, (*call).getPeer).viewers(),
	at("POST", "/v1/federation/peers/{stack_id}:ping", tenancy.PeersRead, (*call).pingPeer).waits(never).viewers(),
	at("GET", "/v1/federation/peers/{organization}/{stack_id}", tenancy.PeersRead, (*call).getPeer).viewers(),
	at("POST", "/v1/federation/peers/{organization}/{stack_id}:ping", tenancy.PeersRead, (*call).pingPeer).waits(never).viewers(),

	at("POST", "/v1/federation/peerings", tenancy.PlatformAdmin, inDrill(drill.Partners, (*call).createPeering)),
	at("GET", "/v1/federation/peerings", tenancy.PlatformAdmin, (*call).listPeerings).viewers(),
	at("GET", "/v1/federation/peerings/{peering_id}", tenancy.PlatformAdmin, (*call).getPeering).viewers(),
	at("DELETE", "/v1/federation/peerings/{peering_id}", tenancy.PlatformAdmin, setPeering(registry.PeeringRevoked)),
	at("POST", "/v1/federation/peerings/{peering_id}:suspend", tenancy.PlatformAdmin, setPeering(registry.PeeringSuspended)).waits(unlessDiskFull),
	at("POST", "/v1/federation/peerings/{peering_id}:resume", tenancy.PlatformAdmin, setPeering(registry.PeeringActive)),
	at("POST", "/v1/federation/peerings/{peering_id}:reattach", tenancy.PlatformAdmin, (*call).reattachPeering),
	at("POST", "/v1/federation/peerings/{peering_id}:check", tenancy.PlatformAdmin, inDrill(drill.Partners, (*call).checkPeering)).waits(ifPossible).viewers(),
	at("PUT", "/v1/federation/peerings/{peering_id}/exports", tenancy.PlatformAdmin, (*call).putExports),
	at("PUT", "/v1/federation/peerings/{peering_id}/addresses", tenancy.PlatformAdmin, (*call).putAddresses),
	at("PUT", "/v1/federation/peerings/{peering_id}/ca", tenancy.PlatformAdmin, (*call).putPeeringCA),
	at("GET", "/v1/federation/peerings/{peering_id}/statements", tenancy.PlatformAdmin, (*call).listStatements).buyers().viewers(),
	at("GET", "/v1/federation/peerings/{peering_id}/pages", tenancy.PlatformAdmin, (*call).listLedgerPages).buyers().viewers(),
	at("PUT", "/v1/federation/peerings/{peering_id}/adjustments", tenancy.PlatformAdmin, (*call).proposeAdjustment),
	at("GET", "/v1/federation/statements", tenancy.PlatformAdmin, (*call).listStatements).viewers(),
	at("GET", "/v1/federation/receipts", tenancy.TenantsAdmin, (*call).listReceipts).buyers().viewers(),
	at("POST", "/v1/federation/peerings/{peering_id}:introduce", tenancy.PlatformAdmin, (*call).introduce),
	at("POST", "/v1/federation/peering-requests", tenancy.PlatformAdmin, (*call).requestPeering),
	at("POST", "/v1/federation/peering-requests/{organization}:accept", tenancy.PlatformAdmin, (*call).acceptRequest),
	at("DELETE", "/v1/federation/peering-requests/{organization}", tenancy.PlatformAdmin, (*call).declineRequest),

	at("POST", "/v1/federation/offers", tenancy.PlatformAdmin, (*call).addOffer),
	at("GET", "/v1/federation/offers", tenancy.TenantsAdmin, (*call).listOffers).viewers(),
	at("GET", "/v1/federation/offers/{offer_id}", tenancy.TenantsAdmin, (*call).getOffer).viewers(),
	at("DELETE", "/v1/federation/offers/{offer_id}", tenancy.PlatformAdmin, (*call).removeOffer),
	at("GET", "/v1/federation/grants", tenancy.TenantsAdmin, (*call).listGrants).sellers().viewers(),
	at("GET", grantPath, tenancy.TenantsAdmin, (*call).getGrant).sellers().viewers(),
	at("PUT", grantPath, tenancy.GrantsWrite, (*call).putGrant),
	at("POST", grantPath+":plan", tenancy.TenantsAdmin, (*call).planGrant).sellers(),
	at("DELETE", grantPath, tenancy.GrantsWrite, (*call).deleteGrant),
	at("GET", "/v1/federation/catalog", tenancy.AgentsRead, (*call).listCatalog).customers().viewers(),
	at("GET", "/v1/federation/catalog/{organization}/{agent_id}", tenancy.AgentsRead, (*call).getCatalogEntry).customers().viewers(),
	at("POST", "/v1/federation/catalog/{organization}/{agent_id}:use", tenancy.TenantsAdmin, (*call).useOffer).buyers(),

	at("GET", "/v1/federation/routes", tenancy.TenantsAdmin, (*call).listRoutes).viewers(),
	at("GET", "/v1/federation/routes/{route_id}", tenancy.TenantsAdmin, get((*call).routes)).viewers(),
	at("PUT", "/v1/federation/routes/{route_id}", tenancy.TenantsAdmin, put((*call).routes)),
	at("POST", "/v1/federation/routes/{route_id}:plan", tenancy.TenantsAdmin, plan((*call).routes)),
	at("DELETE", "/v1/federation/routes/{route_id}", tenancy.TenantsAdmin, remove((*call).routes)),
	at("POST", "/v1/federation/routes:explain", tenancy.TenantsAdmin, (*call).explainRoute).waits(never).viewers(),

	platform("POST", "/v1/admin/tenants", (*call).createTenant),
	platform("GET", "/v1/admin/tenants", (*call).listTenants).viewers(),
	tenantAdmin("GET", "/v1/admin/tenants/{id}", (*call).getTenant).viewers(),
	tenantAdmin("PATCH", "/v1/admin/tenants/{id}", (*call).updateTenant),
	tenantAdmin("DELETE", "/v1/admin/tenants/{id}", (*call).deleteTenant),
	tenantAdmin("GET", "/v1/admin/tenants/{id}/export", (*call).exportTenant).waits(always),
	platform("GET", "/v1/admin/tenant-deletions", (*call).listTenantDeletions).viewers(),
	tenantAdmin("POST", "/v1/admin/tenants/{id}:enable", setTenantStatus(tenancy.Active)),
	tenantAdmin("POST", "/v1/admin/tenants/{id}:disable", setTenantStatus(tenancy.Disabled)).waits(unlessDiskFull),
	tenantAdmin("GET", "/v1/admin/tenants/{id}/quotas", (*call).getQuotas).viewers(),
	tenantAdmin("PUT", "/v1/admin/tenants/{id}/quotas", (*call).putQuotas),
	tenantAdmin("POST", "/v1/admin/tenants/{id}/keys", (*call).issueKey),
	tenantAdmin("GET", "/v1/admin/tenants/{id}/keys", (*call).listKeys).viewers(),
	tenantAdmin("POST", "/v1/admin/tenants/{id}/keys/{key_id}:rotate", (*call).rotateKey),
	tenantAdmin("DELETE", "/v1/admin/tenants/{id}/keys/{key_id}", (*call).revokeKey),
	platform("GET", "/v1/admin/issuers", (*call).listIssuers).viewers(),
	platform("POST", "/v1/admin/issuers:explain", (*call).explainToken).waits(never),
	platform("GET", "/v1/admin/issuers/{issuer_id}", get((*call).issuers)).viewers(),
	platform("PUT", "/v1/admin/issuers/{issuer_id}", put((*call).issuers)),
	platform("DELETE", "/v1/admin/issuers/{issuer_id}", remove((*call).issuers)),
	tenantAdmin("GET", "/v1/admin/audit", (*call).listAudit).viewers(),
	tenantAdmin("GET", "/v1/admin/audit/retention", (*call).getAuditRetention).viewers(),
	platform("PUT", "/v1/admin/audit/retention", (*call).putAuditRetention),
	platform("POST", "/v1/admin/backup", (*call).streamBackup),
	platform("GET", "/v1/admin/backup-targets", (*call).listBackupTargets).viewers(),
	platform("GET", "/v1/admin/backup-targets/{name}", (*call).getBackupTarget).viewers(),
	platform("PUT", "/v1/admin/backup-targets/{name}", inDrill(drill.Backups, (*call).putBackupTarget)),
	platform("DELETE", "/v1/admin/backup-targets/{name}", (*call).deleteBackupTarget),
	platform("POST", "/v1/admin/backup-targets/{name}:run", inDrill(drill.Backups, (*call).runBackupTarget)),
	platform("GET", "/v1/admin/file-bucket", (*call).getFileBucket).viewers(),
	platform("PUT", "/v1/admin/file-bucket", (*call).putFileBucket),
	platform("DELETE", "/v1/admin/file-bucket", (*call).deleteFileBucket),
	platform("POST", "/v1/admin/file-bucket:move", (*call).moveFiles),
	platform("POST", "/v1/admin/file-bucket:prune", (*call).pruneFileBucket),
	platform("POST", "/v1/admin/postgres-copy:retry", (*call).retryPostgresCopy),
	platform("POST", "/v1/admin/postgres-copy:release", (*call).releasePostgresCopy),
	platform("GET", "/v1/admin/cluster", (*call).getCluster).viewers(),
	platform("POST", "/v1/admin/cluster:transfer-leader", (*call).transferLeader).waits(unlessBlocked),
	platform("POST", "/v1/admin/cluster:rotate-gossip-key", (*call).rotateGossip),
	platform("POST", "/v1/admin/cluster:rotate-ca", (*call).rotateCA),
	platform("POST", "/v1/admin/cluster:retire-ca", (*call).retireCA),
	platform("POST", "/v1/admin/cluster:finalize", (*call).finalizeUpgrade),
	platform("POST", "/v1/admin/cluster/members/{stack_id}:drain", setMember(registry.Draining)).waits(unlessBlocked),
	platform("POST", "/v1/admin/cluster/members/{stack_id}:undrain", setMember(registry.Active)),
	platform("DELETE", "/v1/admin/cluster/members/{stack_id}", setMember(registry.Removed)).waits(unlessBlocked),
	platform("GET", secretsPath, (*call).listSecrets).viewers(),
	platform("POST", "/v1/admin/cluster/join-tokens", (*call).createJoinToken),
	platform("POST", "/v1/admin/cluster/join-secrets", (*call).createJoinSecret),
	platform("GET", "/v1/admin/cluster/join-secrets", (*call).listJoinSecrets).viewers(),
	platform("DELETE", "/v1/admin/cluster/join-secrets/{secret_id}", (*call).revokeJoinSecret),
	tenantAdmin("GET", "/v1/admin/backends", (*call).listBackends).viewers(),
	platform("GET", "/v1/admin/backends/{name}", (*call).getBackend).viewers(),
	platform("PUT", "/v1/admin/backends/{name}", inDrill(drill.Models, (*call).putBackend)),
	platform("DELETE", "/v1/admin/backends/{name}", (*call).deleteBackend),
	platform("POST", "/v1/admin/backends/{name}:test", (*call).testBackend),
	platform("GET", "/v1/admin/tiers", (*call).listTiers).viewers(),
	platform("PUT", "/v1/admin/tiers/{tier}", (*call).putTier),
	platform("DELETE", "/v1/admin/tiers/{tier}", (*call).deleteTier),
	tenantAdmin("GET", "/v1/admin/prices", (*call).getPrices).viewers(),
	{Method: "PUT", Template: "/v1/admin/prices", Scope: tenancy.PlatformAdmin, Admin: true, MaxBody: pricesBody, serve: (*call).putPrices},
}
